"""The command that fits and evaluates degradation and stagnation on labelled videos."""

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest

from bench.errors import ConfigError
from bench.studies.stability.__main__ import main
from bench.studies.stability.fitting import fit_calibration, fit_damage_model, predict
from bench.studies.stability.labels import SHIPPED_LABELS, Label, read_labels
from bench.studies.stability.measuring import MeasuredVideo
from bench.studies.stability.samples import load_samples
from bench.validation.invariances import write_h264
from metrics.features.base import VideoFacts
from metrics.stability.assessment import VideoChanges
from metrics.stability.calibration import load_calibration
from metrics.stability.features.sampling import normalize_exposure, resize_square
from metrics.stability.features.texture import INPUT_SIZE, describe_texture, load_network
from metrics.stability.pixel_changes import PixelChanges
from metrics.stability.variants import TEXTURE
from tests.support.synthetic_scenes import degrade, make_pan, make_still


def test_the_shipped_labels_identify_every_video():
    table = pd.read_csv(SHIPPED_LABELS)
    assert len(read_labels(SHIPPED_LABELS)) == table.original_sha256.nunique() == 920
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
        ("path,source,severity,split\na.mp4,x,1,dev\n", "line 2: split must be train, fit or test"),
        ("path,source,severity,split\na.mp4,x,1,test\nb.mp4,x,1,\n", "'x' is in both splits"),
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
    (label,) = read_labels(tmp_path / "labels.csv")
    np.testing.assert_equal(vars(label), vars(Label("a.mp4", "x", 2, 1.5, 0)))  # A missing number is NaN.


def make_measured(source, severity, feature):
    """Return a moving video in which the signals and one of the texture features grow with the severity."""
    ramp = np.linspace(0, 1 + 2 * severity + ord(source) / 100, 20)
    pixels = PixelChanges(dict.fromkeys(load_calibration().scales, ramp), np.zeros(20), slice(0, 1), np.zeros(20, bool))
    statistics = {
        "frame": np.arange(0, 80, 4),
        "texture": np.outer(ramp, np.eye(18)[feature]),
        "thumbnail": np.random.default_rng(0).uniform(0, 100, (20, 28, 28)).astype(np.float32),
        "colors": np.random.default_rng(0).uniform(0, 100, (20, 196, 3)).astype(np.float16),
        "notes": np.zeros(3, bool),
    }
    label = Label(f"{source}-{severity}.mp4", source, severity, static=0)
    return MeasuredVideo(label, VideoFacts("", 8.0, 80), VideoChanges(statistics, {}, pixels, 8.0))


def test_cross_validation_never_fits_on_the_source_that_it_scores():
    usual = [make_measured(source, severity, 0) for source in "ab" for severity in (0, 2, 3)]
    unusual = [make_measured("c", severity, 1) for severity in (0, 2, 3)]
    calibration, tables = fit_calibration(usual + unusual, TEXTURE)
    assert min(calibration.damage_models[TEXTURE].weights[:2]) > 0
    fold = replace(calibration, damage_models={TEXTURE: fit_damage_model(usual, TEXTURE)})
    assert fold.damage_models[TEXTURE].weights[1] == 0
    pd.testing.assert_frame_equal(tables[TEXTURE].query("source == 'c'"), predict(unusual, TEXTURE, fold))


@pytest.mark.slow
def test_the_numpy_network_computes_what_was_trained():
    import torch

    from bench.studies.stability.training import TextureNetwork, TrainingVideo, train_network

    images = np.array([resize_square(frame, 224) for frame in make_pan(0, 1)[:2]])
    tokens = np.random.default_rng(0).normal(size=(2, 1, 256, 128)).astype(np.float16)
    trained = train_network(
        [TrainingVideo(images, tokens, images), TrainingVideo(images, -tokens, images[:1])], steps=2
    )
    assert {name: array.shape for name, array in trained.items()} == {n: a.shape for n, a in load_network().items()}

    network = TextureNetwork()
    pixels = torch.from_numpy(normalize_exposure(resize_square(images[0], INPUT_SIZE)))[None]
    network(pixels)  # updates the statistics of the batch normalization
    features = describe_texture(images[0], network.export())
    damage = network.damage(network(pixels)).sigmoid().flatten(0, 2).detach().numpy()
    np.testing.assert_allclose(features[-16:], [*damage.mean(axis=0), *damage.std(axis=0)], atol=1e-5)


@pytest.mark.slow
def test_evaluate_scores_any_label_file(tmp_path, capsys):
    write_h264(tmp_path / "clean.mp4", make_pan(0, 10))
    write_h264(tmp_path / "dark.mp4", degrade(make_still(0, 8), "darkening", 2, 3))
    labels = tmp_path / "labels.csv"
    labels.write_text("path,source,severity,onset_seconds,static,static_seen\nclean.mp4,a,0,,0,\ndark.mp4,a,3,2.5,1,1")
    command = ["evaluate", str(tmp_path), "--labels", str(labels), "--cache", str(tmp_path / "cache")]
    main([*command, "--out", str(tmp_path / "out.csv")])
    output = capsys.readouterr().out
    assert "| AUC, severity ≥ 2 against 0 | 1.00 [1.00, 1.00] |" in output
    assert "| 8 to 20 s: onset reported for severity 0 | 0% [0%, 79%], 0 of 1 |" in output
    assert "| 20 to 45 s: onset reported for severity 0 | no videos |" in output
    assert "| onset reported for moving videos | 0% [0%, 79%], 0 of 1 |" in output
    assert "| onset reported for static videos | no videos |" in output
    assert pd.read_csv(tmp_path / "out.csv").kinds[1].startswith("darkening")
    main(command)
    assert capsys.readouterr().out == output

    (tmp_path / "dark.mp4").unlink()
    with pytest.raises(SystemExit):
        main(command)
    assert "1 of the 2 videos" in capsys.readouterr().err


@pytest.mark.slow
def test_trimming_tells_which_end_a_score_depends_on(tmp_path, capsys):
    frames = make_still(0, 13).copy()
    frames[-12:] = 0
    write_h264(tmp_path / "a.mp4", frames)
    (tmp_path / "labels.csv").write_text("path,source,severity\na.mp4,a,1")
    main(["trimming", str(tmp_path), "--labels", str(tmp_path / "labels.csv"), "--work", str(tmp_path)])
    output = capsys.readouterr().out
    assert "| start | 100% " in output
    assert "| end | 0% " in output
    whole, cut = (load_samples(tmp_path / "a.mp4", tmp_path, first_frame) for first_frame in (0, 5))
    np.testing.assert_array_equal(cut.images, whole.images[1:])


@pytest.mark.parametrize(
    ("command", "expected"), [("train", "a"), ("fit", "ab"), ("evaluate --cross-validate", "ab"), ("evaluate", "c")]
)
def test_each_command_reads_only_its_splits(tmp_path, capsys, command, expected):
    labels = tmp_path / "labels.csv"
    labels.write_text("path,source,severity,split\na,a,0,train\nb,b,0,fit\nc,c,0,test\n")
    with pytest.raises(SystemExit):  # The error counts the selected videos, and names the first.
        main([*command.split(), str(tmp_path), "--labels", str(labels)])
    error = capsys.readouterr().err
    assert f"of the {len(expected)} videos" in error
    assert f"such as {expected[0]}." in error
