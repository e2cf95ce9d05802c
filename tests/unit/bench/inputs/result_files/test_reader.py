"""Each form that VBench writes is read for what it is."""

import json
import math
from statistics import stdev

import pytest

from bench.errors import ConfigError
from bench.inputs.result_files import reader
from bench.inputs.result_files.reader import check_scale, load_result_file, read_results


def list_items(values):
    return [{"video_path": path, "video_results": value} for path, value in values.items()]


def read(**content):
    return read_results(content, "a.json")


@pytest.mark.parametrize("entry", [[0, [], []], [math.nan, []], [None, []], [0, [], [{"long_video_cnt": 0}]]])
def test_a_dimension_without_videos_has_no_mean_and_blocks_nothing(entry):
    results = read(temporal_flickering=entry, color=[0.5, list_items({"a.mp4": 0.5})])
    check_scale(results, "")
    assert results.means == {"": {"color": 0.5}}
    assert results.not_evaluated == ["temporal_flickering"]
    assert results.suites == {"color": "VBench"}


@pytest.mark.parametrize("entry", [[0], [0.5], [0.5, []], [0, list_items({"a.mp4": False})]])
def test_a_mean_by_hand_and_a_true_zero_count(entry):
    assert read(dynamic_degree=entry).means == {"": {"dynamic_degree": entry[0]}}


def test_sums_over_frames_give_only_the_mean():
    results = read(subject_consistency=[0.9, list_items({"a.mp4": 13.2, "b.mp4": 13.8})])
    check_scale(results, "")
    assert (results.means[""], results.videos) == ({"subject_consistency": 0.9}, {"subject_consistency": {}})
    assert results.paths == ["a.mp4", "b.mp4"]


def test_one_value_out_of_range_is_not_taken_for_a_sum_and_rounding_is_tolerated():
    with pytest.raises(ConfigError, match=r"is 13\.8"):
        check_scale(read(subject_consistency=[0.9, list_items({"a.mp4": 0.9, "b.mp4": 13.8})]), "")
    frozen = read(subject_consistency=[1.0000001, list_items({"a.mp4": 1.0000001})])
    check_scale(frozen, "")
    assert not frozen.sums


def test_a_fairness_dimension_gives_its_overall_mean():
    assert read(culture_fairness=[[0.7, {"Hindu": 0.5}], list_items({"a.mp4": 1})]).means[""]["culture_fairness"] == 0.7


@pytest.mark.parametrize(
    ("paths", "videos"),
    [
        (["C:\\v\\a.mp4", "c:/v/b.mp4"], ["C:/v/a.mp4", "C:/v/b.mp4"]),
        (["./v\\a.mp4", "./v\\b.mp4"], ["v/a.mp4", "v/b.mp4"]),
        (["./v\\split_clip\\a\\a_000.mp4"], ["v/a.mp4"]),
        (["v/AC\\DC.mp4", "v/b.mp4"], ["v/AC\\DC.mp4", "v/b.mp4"]),
        (['v/\\"Open\\".mp4'], ['v/\\"Open\\".mp4']),
        (["/v\\a.mp4"], ["/v/a.mp4"]),
        (["v\\a.mp4", "v/b.mp4"], ["v/a.mp4", "v/b.mp4"]),
        (["v/split_clip/a\\a_000.mp4"], ["v/a.mp4"]),
        (["v/split_clip/a\\n/a\\n_000.mp4"], ["v/a\\n.mp4"]),
    ],
)
def test_a_backslash_separates_folders_only_on_windows(paths, videos):
    assert read(color=[0.5, list_items(dict.fromkeys(paths, 0.5))]).paths == videos


def test_a_clip_that_is_listed_twice_counts_once_for_the_drift_and_the_length():
    clips = list_items({f"v/split_clip/a/a_00{number}.mp4": value for number, value in enumerate([60, 64, 71])})
    results = read(imaging_quality=[0.65, clips * 2, clips * 2])
    assert results.get_parts("imaging_quality", "v/a.mp4") == {"std_2s_sample": stdev([60, 64, 71])}
    assert results.clip_counts == {"v/a.mp4": 3}


def test_selected_videos_keep_the_stated_mean_only_if_they_are_all_of_them():
    results = read(
        color=[0.4, list_items({"a.mp4": 0.2, "b.mp4": 0.8})],
        scene=[0.4, list_items({"a.mp4": 0.5})],
        subject_consistency=[0.9, list_items({"a.mp4": 13.2, "b.mp4": 13.8})],
    )
    assert results.select_videos(["a.mp4"]).means == {"": {"color": 0.2, "scene": 0.4}}
    assert results.select_videos(["b.mp4"]).means == {"": {"color": 0.8}}


def test_a_csv_file_is_told_the_formats(tmp_path):
    (tmp_path / "scores.csv").write_text("video,color\na.mp4,0.5\n")
    with pytest.raises(ConfigError, match=r"not a JSON file\. Pass VBench's NAME_eval_results\.json"):
        load_result_file(tmp_path / "scores.csv")


def test_a_file_beyond_the_limit_is_refused_unread(tmp_path, monkeypatch):
    (tmp_path / "a.json").write_text("not read")
    monkeypatch.setattr(reader, "MAX_FILE_BYTES", 7)
    with pytest.raises(ConfigError, match=r"a\.json: exceeds the limit"):
        load_result_file(tmp_path / "a.json")


def test_running_out_of_memory_names_the_file(tmp_path, monkeypatch):
    def fail(text):
        raise MemoryError

    (tmp_path / "a.json").write_text("{}")
    monkeypatch.setattr(json, "loads", fail)
    with pytest.raises(ConfigError, match=r"a\.json: does not fit in the available memory"):
        load_result_file(tmp_path / "a.json")
