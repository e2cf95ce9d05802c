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
        {"4.2 s": 4.2, "12s": 12},
    ],
)
def test_unambiguous_cells_are_read_and_missing_ones_are_left_out(numbers):
    assert read_numbers([*numbers, "", "-", "—", "N/A"]) == numbers


@pytest.mark.parametrize("cells", ["OOM", ">100", "10-20", "2x14B", "10³", "120 ms|1.2 s", "1.3B|14", "12,500|23,1"])
def test_a_column_with_a_second_reading_is_unreadable(cells):
    with pytest.raises(UnreadableNumberError):
        read_numbers(cells.split("|"))
