"""Arrays that grow by a row per frame.

Allocating a small array per frame between a network's large temporaries fragments the heap, and the process grows to
many times the size of its data. These buffers copy all rows into one contiguous allocation instead.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike, DTypeLike, NDArray

if TYPE_CHECKING:
    from torch import Tensor


class FrameRows:
    """A growable array whose rows all have the same shape."""

    def __init__(self, dtype: DTypeLike) -> None:
        self._dtype = np.dtype(dtype)
        self._shape = tuple[int, ...]()
        self._bytes = bytearray()

    def append(self, rows: ArrayLike) -> None:
        """Append a copy of rows [n, ...], where n may be 0."""
        array = np.asarray(rows, self._dtype)
        if len(array):
            self._shape = array.shape[1:]
            self._bytes += array.tobytes()

    def array(self, empty: tuple[int, ...]) -> NDArray[Any]:
        """Return all rows [N, ...], or an array of shape `empty` if there are none. Do not append afterwards."""
        if not self._bytes:
            return np.zeros(empty, self._dtype)
        return np.frombuffer(self._bytes, self._dtype).reshape(-1, *self._shape)


class DeviceRows:
    """A growable array of network outputs. It synchronizes with the GPU once per video instead of once per batch."""

    def __init__(self, dtype: DTypeLike = np.float32) -> None:
        self._rows = FrameRows(dtype)
        self._pending = list["Tensor"]()

    def append(self, rows: Tensor) -> None:
        """Append rows [n, ...]. CPU tensors are copied immediately, because keeping them would fragment the heap."""
        if rows.device.type == "cpu":
            self._rows.append(rows.numpy())
        else:
            self._pending.append(rows.clone())  # a view would keep its whole base tensor on the GPU

    def array(self, empty: tuple[int, ...]) -> NDArray[Any]:
        """Return all rows; see `FrameRows.array`."""
        self.fetch_together([self])
        return self._rows.array(empty)

    @staticmethod
    def fetch_together(buffers: Iterable[DeviceRows]) -> None:
        """Copy the rows of several buffers from their GPU in one transfer. All rows must have the same shape."""
        pending = [buffer for buffer in buffers if buffer._pending]
        if not pending:
            return
        import torch

        fetched = torch.cat([rows for buffer in pending for rows in buffer._pending]).cpu()
        counts = [sum(map(len, buffer._pending)) for buffer in pending]
        for buffer, rows in zip(pending, torch.split(fetched, counts), strict=True):
            buffer._rows.append(rows.numpy())
            buffer._pending.clear()
