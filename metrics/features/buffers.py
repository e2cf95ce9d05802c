"""Arrays that grow by a row per frame.

One small array per frame, between the large temporaries of a network, fragments the memory: the process grows by many
times what it keeps. Here all rows are copied into one piece.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike, DTypeLike, NDArray

if TYPE_CHECKING:
    from torch import Tensor


class FrameRows:
    """A growing array; its rows are of one shape."""

    def __init__(self, dtype: DTypeLike) -> None:
        self._dtype, self._shape, self._bytes = np.dtype(dtype), tuple[int, ...](), bytearray()

    def append(self, rows: ArrayLike) -> None:
        """Copies rows [n, ...] behind those that are there, n >= 0."""
        given = np.asarray(rows, self._dtype)
        if len(given):
            self._shape = given.shape[1:]
            self._bytes += given.tobytes()

    def array(self, empty: tuple[int, ...]) -> NDArray[Any]:
        """Returns all rows [N, ...], an array of the shape `empty` where there are none; none can follow."""
        if not self._bytes:
            return np.zeros(empty, self._dtype)
        return np.frombuffer(self._bytes, self._dtype).reshape(-1, *self._shape)


class DeviceRows:
    """The same of what a network computes: a GPU is waited for once per video, not for every batch."""

    def __init__(self, dtype: DTypeLike = np.float32) -> None:
        self._rows, self._waiting = FrameRows(dtype), list["Tensor"]()

    def append(self, rows: Tensor) -> None:
        """Takes rows [n, ...]; those of a CPU at once, since small tensors between large ones pin its memory."""
        if rows.device.type == "cpu":
            self._rows.append(rows.numpy())
        else:
            self._waiting.append(rows.clone())  # a view would keep its whole base tensor on the GPU

    def array(self, empty: tuple[int, ...]) -> NDArray[Any]:
        """Returns all rows; see `FrameRows.array`."""
        import torch

        if self._waiting:
            self._rows.append(torch.cat(self._waiting).cpu().numpy())
            self._waiting.clear()
        return self._rows.array(empty)
