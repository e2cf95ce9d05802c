"""`compare` tests both formulas of MAWE, leads with the one that Table 1 ranks, and keeps its other rows."""

import json
import re
from dataclasses import replace

import pytest

from bench import compare
from bench.reporting.tables.comparison import (
    format_comparison_json,
    format_comparison_junit,
    format_comparison_markdown,
)
from bench.reporting.terminal.comparison import format_comparison_text
from tests.support.table_1 import TERMINAL, make_scored_video, save_run


def compare_models(path, appendix, script, *, mode="official", old_has_parts=True, **options):
    """Compare with a baseline of about 20 and 8. `appendix` and `script` are the new version's changes per prompt."""
    videos = []
    for number in range(12):
        old = (20.0 + number, 8.0 + number / 4, 0.0, 30.0)
        new = (old[0] + appendix[number % len(appendix)], old[1] + script, 0.0, 30.0 + (-1) ** number * number / 10)
        videos += [make_scored_video("old", number, old), make_scored_video("new", number, new)]
    for video in videos:
        mawe = video.scores["mawe"]
        parts = mawe.parts if old_has_parts or video.method == "new" else {}
        video.scores["mawe"] = replace(mawe, value=mawe.parts[mode], parts=parts, settings={"mode": mode})
    save_run(path, videos)
    return compare(f"{path}:old", f"{path}:new", **options)


@pytest.mark.parametrize("mode", ["official", "paper"])
@pytest.mark.parametrize(("appendix", "script", "loser"), [(30, -4, "appendix"), (-9, 4, "script")])
def test_a_loss_in_either_formula_fails_the_gate(tmp_path, mode, appendix, script, loser):
    comparison = compare_models(tmp_path, [appendix], script, mode=mode)
    (failed,) = comparison.failures
    assert comparison.formulas[failed].name == loser
    sentence = repr(comparison).splitlines()[0]
    assert sentence.startswith(f"FAILS: new is worse on MAWE ({loser})")
    assert ("better" in sentence) == (loser == "script")


def test_the_sentence_claims_no_gain_that_only_the_script_shows(tmp_path):
    comparison = compare_models(tmp_path, [-3, 2], -4)
    sentence, _, _, first_row, *others = format_comparison_text(comparison, screen=TERMINAL).splitlines()
    assert sentence == "new shows no clear gain on MAWE (appendix) (12 prompts)."
    assert re.fullmatch(r"MAWE \(appendix\) ↓ +25.50 +25.00 +not significant \(p = .*\)", first_row)
    for text in ("\n".join(others), format_comparison_markdown(comparison).replace("\\", "")):
        assert "MAWE (script) ↓" in text
        assert not re.search(r"MAWE(?! \((appendix|script)\))", text)


def test_a_gain_in_both_formulas_names_the_ranked_one_first(tmp_path):
    text = repr(compare_models(tmp_path, [-9], -4))
    assert text.startswith("PASSES: new is better on MAWE (appendix) and MAWE (script) (12 prompts).")


def test_the_other_rows_keep_their_names_and_tests(tmp_path):
    comparison = compare_models(tmp_path, [-3, -3, -3, 2], -0.1)
    *earlier, added = comparison.rows
    old, new = f"{tmp_path}:old", f"{tmp_path}:new"
    assert earlier == compare(old, new, metrics="mawe,scuts,clip").rows
    assert added.p_adjusted == compare(old, new, metrics="mawe_appendix,scuts,clip").rows[0].p_adjusted > added.p
    titles = [row["title"] for row in json.loads(format_comparison_json(comparison))["metrics"]]
    assert titles == ["MAWE", "SCuts", "CLIP", "MAWE (appendix)"]
    assert re.search(r"(?m)^MAWE ↓ +9.38 +9.28 ", repr(comparison))
    for text in (repr(comparison), format_comparison_junit(comparison)):
        assert "MAWE uses the formula of the authors' script." in text


def test_named_metrics_get_no_further_row_but_a_note_if_the_other_formula_disagrees(tmp_path):
    comparison = compare_models(tmp_path / "a", [70], -4, metrics="mawe")
    assert (comparison.passed, len(comparison.rows)) == (True, 1)
    assert "the script's falls from 9.38 to 5.38, but the appendix's rises from 25.50 to 95.50." in repr(comparison)
    assert "which Table 1 ranks, does not." in repr(compare_models(tmp_path / "b", [-3, 2], -4, metrics="mawe"))
    assert "appendix" not in repr(compare_models(tmp_path / "c", [-9], -4, metrics="mawe"))
    assert "MAWE" not in repr(compare_models(tmp_path / "d", [70], -4, metrics="clip"))


@pytest.mark.parametrize(
    ("appendix", "options", "failures"),
    [
        (70, {"margin": "mawe=20%"}, []),
        (2, {"margin": "mawe=20%", "fail_if_worse": True}, []),
        (2, {"margin": "mawe=2", "fail_if_worse": True}, []),
        (70, {"margin": "mawe=20%", "fail_if_worse": True}, ["mawe_appendix"]),
        (70, {"margin": "mawe_appendix=80"}, []),
    ],
)
def test_a_margin_on_mawe_accepts_the_same_relative_loss_in_the_other_formula(tmp_path, appendix, options, failures):
    comparison = compare_models(tmp_path, [appendix], 0.1, **options)
    assert [*comparison.failures] == failures
    assert comparison.table["metric"].tolist() == ["mawe", "scuts", "clip", "mawe_appendix"]


def test_a_baseline_without_the_other_formula_passes_as_before(tmp_path):
    comparison = compare_models(tmp_path, [70], -4, old_has_parts=False)
    assert comparison.passed
    assert comparison.table["metric"].tolist() == ["mawe", "scuts", "clip"]


@pytest.mark.parametrize(
    ("options", "advises"),
    [
        ({"margin": "mawe=20%"}, True),
        ({"margin": "mawe=20%", "metrics": "mawe_appendix"}, True),
        ({"margin": "mawe=20%,mawe_appendix=20%"}, False),
        ({}, False),
    ],
)
def test_a_loss_beside_a_margin_on_mawe_names_the_margin_that_accepts_it(tmp_path, options, advises):
    comparison = compare_models(tmp_path, [70], 0.1, fail_if_worse=True, **options)
    assert "mawe_appendix" in comparison.failures
    for text in (format_comparison_text(comparison, True, TERMINAL), format_comparison_junit(comparison)):
        assert ("--margin mawe_appendix=" in " ".join(text.split())) == advises


@pytest.mark.parametrize(
    ("factors", "is_large"),
    [([0.9, 1, 2, 2, 2, 2, 2, 2], True), ([0.9, 1, *[1.4] * 6], False), ([*[0.9] * 7, 10], False)],
)
def test_mawe_that_probably_rises_by_half_is_inconclusive(tmp_path, factors, is_large):
    """SCuts has the same values, whose heavy tail keeps the loss below 0.8 standard deviations."""
    videos = []
    for number, (old, factor) in enumerate(zip([120, 7, 4, 9, 20, 30, 60, 700], factors, strict=True)):
        videos.append(make_scored_video("old", number, (old, old, old, 30.0)))
        videos.append(make_scored_video("new", number, (old * factor, old * factor, old * factor, 30.0)))
    save_run(tmp_path, videos)
    comparison = compare(f"{tmp_path}:old", f"{tmp_path}:new")
    assert comparison.passed
    assert [row.metric for row in comparison.rows if row.inconclusive] == ["mawe", "mawe_appendix"] * is_large
