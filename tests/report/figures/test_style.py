"""The models of Table 1 have the same style in every report, and other models differ from them."""

import re
from dataclasses import replace

import pytest

from bench.reporting.figures.style import COLORS, choose_line_style, choose_panel_style, get_method_style
from tests.conftest import REPOSITORY
from tests.support.reports import report_from_scores

NINE_MODELS = (
    *("sparsectrl", "i2vgen_xl", "dynamicrafter_xl", "seine", "svd"),
    *("freenoise", "opensora", "opensora_plan", "streaming_t2v"),
)
README_FIGURE = REPOSITORY / "docs/assets/curves.svg"


def build_report(methods):
    return report_from_scores({method: [1.0] for method in methods})


def list_styles(methods):
    report = build_report(methods)
    return {method: choose_line_style(report, method) for method in methods}


def test_the_nine_models_have_the_colors_and_dashes_of_the_readme():
    legend = README_FIGURE.read_text(encoding="utf-8").partition('id="legend_1"')[2]
    lines = re.findall(r'style="fill: none; (?:stroke-dasharray: ([\d.,]+); [^"]*?)?stroke: (#\w+)', legend)
    drawn = [(color, (0, tuple(map(float, dashes.split(",")))) if dashes else "-") for dashes, color in lines]
    styles = list_styles(["ours", *reversed(NINE_MODELS)])
    assert [(styles[method]["color"], styles[method]["linestyle"]) for method in NINE_MODELS] == drawn


def test_a_model_keeps_its_style_beside_other_models_and_in_its_own_panel():
    among_all = list_styles([*NINE_MODELS, "ours"])
    methods = ["ours", "opensora"]
    assert list_styles(methods) == {method: among_all[method] for method in methods}
    panel = choose_panel_style(build_report(methods), "opensora")
    assert all(panel[name] == among_all["opensora"][name] for name in ("color", "linestyle"))


@pytest.mark.parametrize("published", [(), ("svd",), ("opensora", "open_sora"), NINE_MODELS])
def test_models_differ_in_color_while_colors_are_left_and_always_in_their_lines(published):
    methods = [*(f"m{index}" for index in range(20 - len(published))), *published]
    assert len({style["color"] for style in list_styles(methods[-len(COLORS) :]).values()}) == len(COLORS)
    styles = list_styles(methods).values()
    assert len({(style["color"], style["linestyle"]) for style in styles}) == len(methods)
    assert len({(style["marker"], style["linestyle"]) for style in styles}) == len(methods)


def test_the_highlighted_model_has_the_color_of_its_curves_in_the_players():
    report = replace(build_report(["ours", "base"]), highlight="ours")
    color, _ = get_method_style(report, "ours")
    assert color == choose_line_style(report, "ours")["color"] == choose_panel_style(report, "ours")["color"]
