"""The study of the time to failure: its encodings, its counts, and the figures that the report and the card quote."""

import numpy as np
import pandas as pd
import pytest

from bench.studies.repeats.__main__ import main
from bench.studies.repeats.encodings import ENCODINGS, ORIGINAL, write_encoding
from bench.studies.repeats.measuring import read_verdicts
from bench.studies.repeats.verdict_counts import (
    label_whole_videos,
    read_verdict_file,
    summarize_accuracy,
    summarize_encodings,
)
from bench.studies.repeats.video_list import list_videos
from bench.validation.templating import markdown_table
from metrics.cards import load_cards
from metrics.decoding import probe, read_frames
from metrics.failures.error_rates import LENGTH_BANDS, find_accuracy
from metrics.files import score_file
from metrics.stability.accuracy import DetectorAccuracy
from metrics.stability.degradation import Degradation
from metrics.stability.variants import DINOV2, PIXELS, TEXTURE

ENCODINGS_BY_NAME = {encoding.name: encoding for encoding in ENCODINGS}


@pytest.mark.parametrize(
    ("name", "fps", "height", "first_pictures"),
    [
        ("CRF 28", 16, 64, [0, 1, 2, 3, 4, 5]),
        ("half the size", 16, 32, [0, 1, 2, 3, 4, 5]),
        ("every second frame repeated", 24, 64, [0, 0, 1, 2, 2, 3]),
        ("8 fps", 8, 64, [0, 2, 4, 6, 8, 10]),
        ("8 fps stored at 24 fps", 24, 64, [0, 0, 0, 2, 2, 2]),
    ],
)
def test_an_encoding_keeps_the_duration_and_the_pictures(tmp_path, name, fps, height, first_pictures):
    frames = np.stack([np.full((64, 97, 3), 15 * index, np.uint8) for index in range(16)])
    file = tmp_path / "copy.mp4"
    write_encoding(file, frames, 16.0, ENCODINGS_BY_NAME[name])
    decoded = np.concatenate(list(read_frames(file)))
    assert (probe(file).fps, len(decoded), decoded.shape[1]) == (fps, fps, height)
    assert [round(frame.mean() / 15) for frame in decoded[:6]] == first_pictures


@pytest.mark.parametrize(
    ("original", "copy", "is_kept"),
    [
        ((16, ""), (16, ""), True),
        ((5, "freeze"), (7, "loop"), True),
        ((5, "freeze"), (7.5, "freeze"), False),
        ((16, ""), (15, "degradation"), False),
    ],
    ids=["holds up", "same time", "later", "fails at the end"],
)
def test_a_verdict_is_kept_only_with_its_time(original, copy, is_kept):
    rows = [("a.mp4", name, *(copy if name == "CRF 28" else original)) for name in (ORIGINAL, *ENCODINGS_BY_NAME)]
    verdicts = pd.DataFrame(rows, columns=["path", "encoding", "texture_time", "texture_cause"])
    rates = summarize_encodings(verdicts)["same verdict and time"]
    assert rates["CRF 28"].endswith(f"{int(is_kept)} of 1")
    assert rates["all"].endswith(f"{5 + is_kept} of 6")


@pytest.mark.parametrize(("brightness", "verdict"), [(255, (2.0, "")), (0, (0.0, "broken"))], ids=["intact", "black"])
def test_a_scored_file_gets_the_verdict_of_each_variant(tmp_path, brightness, verdict):
    gradient = np.tile(np.linspace(0, brightness, 64).astype(np.uint8)[:, None], (64, 1, 3))
    frames = np.stack([np.roll(gradient, shift, axis=1) for shift in range(16)])
    write_encoding(tmp_path / "copy.mp4", frames, 8.0, ENCODINGS_BY_NAME["CRF 18"])
    verdicts = read_verdicts(score_file(tmp_path / "copy.mp4", {"degradation": Degradation(model=TEXTURE)}))
    for variant in (TEXTURE, PIXELS):
        assert (verdicts[f"{variant}_time"], verdicts[f"{variant}_cause"]) == verdict


def test_every_listed_video_has_its_verdicts():
    rows_per_video = read_verdict_file()["path"].value_counts().to_dict()
    assert rows_per_video == {
        video.label.path: 2 + len(ENCODINGS) if video.is_reencoded else 1 for video in list_videos()
    }


@pytest.mark.parametrize("band", LENGTH_BANDS)
@pytest.mark.parametrize("variant", [DINOV2, TEXTURE, PIXELS])
def test_the_report_quotes_the_stored_verdicts(variant, band):
    videos = label_whole_videos(read_verdict_file(), variant).query("@band.start <= seconds < @band.stop")
    failed, clean = videos[videos.is_failed], videos[videos.is_clean]
    counts = DetectorAccuracy(sum(~failed.is_flagged), len(failed), sum(clean.is_flagged), len(clean))
    assert find_accuracy(variant, Degradation.info.version, band.start) == (band, counts)


def test_the_card_has_the_figures_that_the_command_prints(capsys):
    main([])
    printed = capsys.readouterr().out
    verdicts = read_verdict_file()
    accuracies = [summarize_accuracy(verdicts, variant) for variant in (DINOV2, TEXTURE, PIXELS)]
    for table in (*accuracies, summarize_encodings(verdicts)):
        assert markdown_table(table) in printed
    card = load_cards()["time_to_failure"].real
    assert markdown_table(accuracies[0]) in card
    texture = accuracies[1]["all lengths"]
    for counts in (texture["clear failures found"], texture["clean videos flagged"]):
        assert counts.rpartition(", ")[2].replace(" of ", " of the ") in card
    assert summarize_encodings(verdicts).loc["all"].item().rpartition(", ")[2] in card


def test_a_folder_without_the_videos_is_rejected(tmp_path, capsys):
    with pytest.raises(SystemExit):
        main([str(tmp_path)])
    assert "has none of the videos" in capsys.readouterr().err
