"""A typed cell is read as a number only if it has one reading."""

import pytest

from bench.analysis.ranking.typed_numbers import UnreadableNumberError, read_numbers


@pytest.mark.parametrize(
    "numbers",
    [
        {"12,500": 12500, "1 250.5": 1250.5, "0.69†": 0.69, "−3 *": -3, "1e3": 1000, "23.1 ± 0.2": 23.1},
        {"1.3B": 1.3e9, "1300 M‡": 1.3e9, "2,000,000": 2e6},
        {"12.5k": 12500, "950": 950},
        {"0,690": 0.69, "23,1": 23.1},
        {"4.2 s": 4.2, "12s": 12, "4.3s ± 0.1": 4.3, "5 s ± 20 ms": 5, "6 ± 1 s": 6},
        {"1 step": 1, "4 Steps": 4},
        {"1x": 1, "2.3×": 2.3},
        {"17 FPS": 17, "2 fps": 2},
        {"$950": 950, "$1.2k": 1200, "3 $": 3},
    ],
)
def test_unambiguous_cells_are_read_and_missing_ones_are_left_out(numbers):
    assert read_numbers([*numbers, "", "-", "—", "N/A", "OOM", "/"]) == numbers


@pytest.mark.parametrize("cells", ["slow", ">100", "10-20", "2x14B", "10³", "120 ms|1.2 s", "1.3B|14", "12,500|23,1"])
def test_a_column_with_a_second_reading_is_unreadable(cells):
    with pytest.raises(UnreadableNumberError):
        read_numbers(cells.split("|"))


@pytest.mark.parametrize("cells", ["1m|2M", "1 ms|2 m", "1 Mb|2 MB", "1s ± 2ms|3ms", "$1|€2", "$1|2", "€1.200|€950"])
def test_units_that_may_differ_are_never_equal(cells):
    with pytest.raises(UnreadableNumberError):
        read_numbers(cells.split("|"))
