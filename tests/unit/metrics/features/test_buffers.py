"""Growable row buffers preserve the order and dtype of their rows."""

import numpy as np
import pytest

from metrics.features.buffers import FrameRows


@pytest.mark.parametrize("step", [1, 7, 50])
@pytest.mark.parametrize("shape", [(), (3,), (2, 2)])
def test_rows_come_back_as_they_were_appended(step, shape):
    given = np.random.default_rng(0).random((50, *shape))
    rows = FrameRows(np.float64)
    for start in range(0, len(given), step):
        rows.append(given[start : start + step])
    np.testing.assert_array_equal(rows.array((0, *shape)), given)


def test_rows_are_copied_with_the_requested_dtype():
    given = np.full((2, 2), 1.5)
    rows = FrameRows(np.float32)
    rows.append(given)
    given[:] = 0
    found = rows.array((0, 2))
    assert found.dtype == np.float32
    assert found.tolist() == [[1.5, 1.5], [1.5, 1.5]]


def test_empty_buffer_has_the_requested_shape():
    rows = FrameRows(np.uint8)
    rows.append([])
    assert rows.array((0, 16, 3)).shape == (0, 16, 3)
