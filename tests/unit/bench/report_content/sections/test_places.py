"""A reader can recompute the sentence under Table 1 from the printed table."""

import re
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest
from scipy.stats import rankdata

from bench.reporting.tables.table_1 import build_table_1
from tests.support.stable_runs import stability_scores
from tests.support.table_1 import build_from_videos, make_scored_video
from tests.support.tiers import slow_except

RANKED_COLUMNS = {"MAWE": (0, 1), "SCuts": (1, 1), "CLIP": (2, -1)}
"""The position of each column that the sentence ranks, and the factor that makes lower better."""


class Row(NamedTuple):
    competes: bool
    means: list[float]
    marks: list[int]  # 1 for the best mean, 2 for the second best, and otherwise 0


def make_random_run(rng):
    """Return a report with ties, stagnation, and missing and undefined scores, and its stagnant videos by title."""
    videos, stagnant = [], {}
    num_prompts = rng.choice([4, 12])
    for model in [*(f"m{index}" for index in range(rng.integers(4, 8))), "variant", "pan", "still"]:
        fault = rng.choice(["undefined", "unscored", "gap", "few", "frozen", *["none"] * 9])
        if model in ("m0", "m1"):
            fault = "none"
        steps = rng.integers(0, 4, 4) - (model == "still")
        means = np.array([20, 5, 1, 30]) + steps + rng.choice([0, 0.001], 4)  # Only hidden digits break some ties.
        stagnant[model.title()] = []
        for number in range(2 if fault == "few" else num_prompts):
            values = means.tolist()
            if fault == "undefined" or (fault == "gap" and number == 0):
                values[:2] = None, None
            video = make_scored_video(model, number, values, flag="frozen" * (fault == "frozen"))
            stagnates = rng.random() < 0.4
            stagnant[model.title()].append(stagnates)
            scores = stability_scores(stagnation=1.0 if stagnates else None) | video.scores
            if fault == "unscored":
                del scores["clip"]
            videos.append(replace(video, scores=scores))
    return build_from_videos(videos, variants={"variant"}), stagnant


def read_table(report):
    """Return the printed rows of Table 1 by title, and its answer."""
    table = build_table_1(report)
    rows = {}
    for heading, members in table.groups.items():
        for name, *cells in (row.cells[:4] for row in members):
            means = [float(cell.text.replace("–", "nan")) for cell in cells]
            marks = [["", "best", "second"].index(cell.mark) for cell in cells]
            rows[name.text.split()[0]] = Row(not heading and "‡" not in name.signs, means, marks)
    return rows, table.answer


def list_losses(rows, sentences, title):
    """Return the printed means of the rows that can get a mark in a column."""
    position, factor = RANKED_COLUMNS[title]
    gaps = re.findall(r"([^.]*) no mean rank: ([^.]*)", sentences)
    without_place = " ".join(names for names, columns in gaps if title in columns)
    losses = {name: factor * row.means[position] for name, row in rows.items() if row.competes}
    return {name: loss for name, loss in losses.items() if name not in without_place and not np.isnan(loss)}


def is_remarkable(stagnant, name, rivals):
    share = np.mean(stagnant[name])
    surplus = share - np.median([np.mean(stagnant[rival]) for rival in rivals])
    return share > 0.5 or surplus + 1e-9 >= max(0.25, 2 / len(stagnant[name]))


@pytest.mark.parametrize("seed", slow_except(range(20), 0, 1, 2, 3))
def test_the_sentence_follows_from_the_printed_table(seed):
    report, stagnant = make_random_run(np.random.default_rng(seed))
    rows, sentences = read_table(report)
    assert {*re.findall(r"M\d|Pan|Still", sentences)} <= rows.keys()
    ranks, places = {name: [] for name in rows}, {name: [] for name in rows}
    for title, (position, _) in RANKED_COLUMNS.items():
        losses = list_losses(rows, sentences, title)
        values = list(losses.values())
        marks = dict.fromkeys(rows, 0)
        for name, rank, place in zip(losses, rankdata(values), map(int, rankdata(values, "min")), strict=True):
            ordinal = {1: "1st", 2: "2nd", 3: "3rd"}.get(place, f"{place}th")
            places[name].append(f"{'joint ' * bool(rank != place)}{ordinal} in {title}")
            ranks[name].append(rank)
            marks[name] = place if place <= 2 and place < max(rankdata(values, "min")) else 0
        assert {name: row.marks[position] for name, row in rows.items()} == marks

    mean_ranks = {name: np.mean(own) for name, own in ranks.items() if len(own) == len(RANKED_COLUMNS)}
    assert {"M0", "M1"} <= mean_ranks.keys()
    leaders = [name for name, rank in mean_ranks.items() if rank == min(mean_ranks.values())]
    names, claim = re.match(r"(.*?) the best mean rank (\(.*?\))", sentences).groups()
    assert re.findall(r"M\d", names) == leaders
    if len(leaders) == 1:
        assert claim == f"({', '.join(places[leaders[0]])})"
    else:
        assert claim == f"({mean_ranks[leaders[0]]:.3g})"
    counts = re.findall(r"(M\d) has [^;.]*?(\d+)/\d+ stagnant", sentences)
    remarkable = [name for name in leaders if is_remarkable(stagnant, name, mean_ranks.keys() - {name})]
    assert counts == [(name, str(sum(stagnant[name]))) for name in remarkable]
