"""The command that fits and evaluates degradation and stagnation on labelled videos."""

import numpy as np
import pandas as pd
import pytest

from bench.errors import ConfigError
from bench.studies.stability.__main__ import main
from bench.studies.stability.fitting import cross_validate, fit_calibration, predict
from bench.studies.stability.labels import SHIPPED_LABELS, Label, read_labels
from bench.studies.stability.measuring import MeasuredVideo
from bench.validation.invariances import write_h264
from metrics.features.base import VideoFacts
from metrics.stability.calibration import load_calibration
from metrics.stability.degradation import VideoChanges
from metrics.stability.pixel_changes import PixelChanges
from tests.support.synthetic_scenes import degrade, make_pan, make_still


def test_the_shipped_labels_identify_every_video():
    table = pd.read_csv(SHIPPED_LABELS)
    assert len(read_labels(SHIPPED_LABELS)) == 136
    assert table.original_sha256.str.fullmatch("[0-9a-f]{64}").all()
    assert table.commit.str.fullmatch("[0-9a-f]{40}").all()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("path,source,severity\n", "lists no videos"),
        ("path,severity\na.mp4,1\n", "column 'source'"),
        ("path,source,severity\na.mp4,x,4\n", "line 2: severity must be a number from 0 to 3"),
        ("path,source,severity\na.mp4,x,nan\n", "line 2: severity must be a number"),
        ("path,source,severity\na.mp4,x\n", "line 2: expected 3 fields"),
        ("path,source,severity\n../a.mp4,x,1\n", "outside the folder"),
        ("path,source,severity\na.mp4,x,1\na.mp4,x,2\n", "line 3: a.mp4 is listed twice"),
    ],
)
def test_an_invalid_label_file_is_rejected(tmp_path, text, message):
    (tmp_path / "labels.csv").write_text(text)
    with pytest.raises(ConfigError, match=message):
        read_labels(tmp_path / "labels.csv")


def test_a_label_file_from_a_spreadsheet_is_read(tmp_path):
    (tmp_path / "labels.csv").write_bytes(
        b"\xef\xbb\xbfPath;Source;Severity;Onset seconds;Static\r\na.mp4;x;2;1.5;0\r\n"
    )
    assert read_labels(tmp_path / "labels.csv") == [Label("a.mp4", "x", 2, 1.5, 0)]


def make_measured(source, severity, size):
    """Return a video in which every signal grows linearly to `size`. Clean videos are static, and the others move."""
    ramp = np.linspace(0, size, 20)
    pixels = PixelChanges(dict.fromkeys(load_calibration().scales, ramp), np.zeros(20), 0, np.zeros(20, bool))
    label = Label(f"{source}-{severity}.mp4", source, severity, static=float(severity == 0))
    changes = VideoChanges(list(range(0, 80, 4)), pixels, {})
    return MeasuredVideo(label, VideoFacts("", 8.0, 80), changes, np.full(20, 0.95 if severity == 0 else 0.2))


def test_cross_validation_never_fits_on_the_source_that_it_scores():
    usual = [make_measured(source, severity, 1 + 2 * severity) for source in "ab" for severity in (0, 2, 3)]
    unusual = [make_measured("c", severity, 6 + severity) for severity in (0, 2, 3)]
    table = cross_validate(usual + unusual, "pixels")
    pd.testing.assert_frame_equal(table[table.source == "c"], predict(unusual, "pixels", fit_calibration(usual)))
    assert table.degradation["c-0.mp4"] > 1.5


def test_evaluate_scores_any_label_file(tmp_path, capsys):
    write_h264(tmp_path / "clean.mp4", make_pan(0, 6))
    write_h264(tmp_path / "dark.mp4", degrade(make_still(0, 6), "darkening", 2, 3))
    labels = tmp_path / "labels.csv"
    labels.write_text("path,source,severity,onset_seconds,static\nclean.mp4,a,0,,0\ndark.mp4,a,3,2.5,1\n")
    command = ["evaluate", str(tmp_path), "--labels", str(labels), "--cache", str(tmp_path / "cache")]
    main([*command, "--out", str(tmp_path / "out.csv")])
    output = capsys.readouterr().out
    assert "| AUC, severity ≥ 2 against 0 | 1.00 [1.00, 1.00] |" in output
    assert "| onset reported for moving videos | 0% [0%, 79%], 0 of 1 |" in output
    assert pd.read_csv(tmp_path / "out.csv").kinds[1].startswith("darkening")
    main(command)
    assert capsys.readouterr().out == output

    (tmp_path / "dark.mp4").unlink()
    with pytest.raises(SystemExit):
        main(command)
    assert "1 of the 2 videos" in capsys.readouterr().err
