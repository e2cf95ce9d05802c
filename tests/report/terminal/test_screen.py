"""Tables of words fit the width of a terminal."""

import re

from bench.reporting.terminal.screen import Screen


def test_long_names_that_differ_in_their_middle_stay_distinct_and_keep_whole_numbers():
    names = [f"checkpoint=/data/runs/first_try/step_{step}/weights/ema/model.safetensors" for step in (500, 5000)]
    _, first, second = Screen(40).fit_table([("model", "MAWE"), *((name, "1.00") for name in names)]).splitlines()
    assert (re.findall(r"\d{3,}", first), re.findall(r"\d{3,}", second)) == (["500"], ["5000"])
