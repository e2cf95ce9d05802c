"""Score text alignment with transformers models, using a tiny randomly initialized SigLIP."""

import io
import logging
import shutil
import string
from pathlib import Path

import numpy as np
import pytest
import sentencepiece
import torch
from transformers import (
    AutoModel,
    AutoProcessor,
    GemmaTokenizer,
    SiglipConfig,
    SiglipImageProcessor,
    SiglipModel,
    SiglipProcessor,
    SiglipTokenizer,
)

import bench
from bench.cli import main
from generators.video_files import write_clip
from metrics import SettingError, WeightsError, score_frames
from metrics.alignment.clip import ClipScore
from metrics.api import StyledPrompt
from metrics.vbench.text import AppearanceStyle
from tests.support.hub import Hub, use_hub
from tests.support.small_metrics import CLIP

TOWER = {"hidden_size": 16, "intermediate_size": 24, "num_hidden_layers": 1, "num_attention_heads": 2}
PROMPT, LENGTH = "a red ball", 12


@pytest.fixture(scope="module")
def siglip(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A SigLIP with 32 pixels a side, 12 tokens, a scale and a bias of its own."""
    folder, vocabulary = tmp_path_factory.mktemp("owner") / "siglip", io.BytesIO()
    folder.mkdir()
    sentencepiece.SentencePieceTrainer.train(
        sentence_iterator=iter([PROMPT, "a blue cube falls", "two green discs"] * 9),
        model_writer=vocabulary, vocab_size=40, hard_vocab_limit=False, pad_id=0, eos_id=1, unk_id=2, bos_id=-1,
        minloglevel=2,
    )  # fmt: skip
    (folder / "spiece.model").write_bytes(vocabulary.getvalue())
    tokenizer = SiglipTokenizer(str(folder / "spiece.model"), model_max_length=LENGTH)
    SiglipProcessor(SiglipImageProcessor(size={"height": 32, "width": 32}), tokenizer).save_pretrained(folder)
    torch.manual_seed(0)
    text = {**TOWER, "vocab_size": 60, "max_position_embeddings": LENGTH}
    model = SiglipModel(SiglipConfig(text_config=text, vision_config={**TOWER, "image_size": 32, "patch_size": 8}))
    for parameter in model.parameters():
        torch.nn.init.normal_(parameter, std=0.3)
    model.save_pretrained(folder)
    return folder


def frames(count: int = 20) -> np.ndarray:
    return np.random.default_rng(0).integers(0, 256, (count, 40, 64, 3), np.uint8)


def test_scores_match_the_transformers_processor(siglip: Path) -> None:
    score = score_frames(frames(), fps=10, prompt=PROMPT, metrics=[ClipScore(model=str(siglip))])["clip"]
    model, processor = AutoModel.from_pretrained(siglip).eval(), AutoProcessor.from_pretrained(siglip)
    for frame, cosine in zip(frames(), score.series["cosine"], strict=True):
        with torch.inference_mode():
            own = model(**processor(text=[PROMPT], images=[frame], padding="max_length", return_tensors="pt"))
        assert cosine == pytest.approx(float(own.image_embeds @ own.text_embeds.T), abs=1e-5)
    scale, bias = model.logit_scale.detach().exp(), model.logit_bias.detach()
    logits = scale * torch.tensor(score.series["cosine"]) + bias
    assert score.parts["probability"] == pytest.approx(float(logits.sigmoid().mean()), abs=1e-5)
    assert (score.parts["model"], score.parts["preprocess"]) == ("siglip", "own")


def test_long_prompt_is_reported_as_truncated(siglip: Path) -> None:
    network = ClipScore(model=str(siglip)).features()[0].load()
    assert [network.text(text)[1] for text in (PROMPT, 9 * PROMPT)] == [False, True]


def test_other_metrics_read_the_same_model(siglip: Path) -> None:
    prompt = StyledPrompt("a red ball, two green discs", "two green discs")
    assert score_frames(frames(2), 10, prompt, [AppearanceStyle(model=str(siglip))])["appearance_style"].value


def test_hub_model_overrides_the_profile_weights(siglip: Path) -> None:
    (feature,) = ClipScore(model=str(siglip), weights=CLIP).features()
    assert feature.describe() == "siglip"
    assert type(feature.load()).__name__ == "PretrainedClip"


def test_custom_preprocessing_is_rejected(siglip: Path) -> None:
    with pytest.raises(SettingError, match="uses its own preprocessing: remove the setting 'crop'"):
        ClipScore(model=str(siglip), preprocess="crop")


def test_siglip2_gets_its_prompts_in_lowercase(siglip, tmp_path):
    folder = shutil.copytree(siglip, tmp_path / "siglip2", ignore=shutil.ignore_patterns("*token*", "spiece.model"))
    tokens = ["<pad>", "<eos>", "<bos>", "<unk>", "<mask>", "▁", *string.ascii_letters]
    vocabulary = {token: index for index, token in enumerate(tokens)}
    GemmaTokenizer(vocab=vocabulary, merges=[], do_lower_case=True, padding_side="right").save_pretrained(folder)
    metric = ClipScore(model=str(folder))
    values = [score_frames(frames(2), 10, prompt, [metric])["clip"].value for prompt in ("A Ball", "a ball", "a cube")]
    assert values[0] == values[1] != values[2]
    # Scores and cached features from before this rule are not reused. Those of other models are.
    assert metric.resolved() == {"preprocess": "own", "text_case": "lower"}
    assert metric.features()[0].identity("A Ball").endswith(" lower")
    assert ClipScore(model=str(siglip)).resolved() == {"preprocess": "own"}


@pytest.mark.slow
def test_score_reports_truncation_and_the_report_has_curves(siglip, tmp_path, capfd, monkeypatch, blank_figures):
    monkeypatch.setattr(logging.getLogger("transformers"), "handlers", [logging.StreamHandler()])
    folder = shutil.copytree(siglip, tmp_path / "model")
    write_clip(tmp_path / "a.mp4", frames(48), 8)
    options = ["--metrics", "clip", "--set", f"metrics.clip.model={folder}", "--out", str(tmp_path / "out")]
    code, printed = read_output(
        capfd, "score", str(tmp_path / "a.mp4"), "--prompts", 9 * PROMPT, *options, "--no-cache"
    )
    assert code == 0
    assert f"clip: 1 prompt was truncated to {LENGTH} tokens" in printed
    assert "indexing errors" not in printed
    shutil.rmtree(folder)  # The report may be written on another machine.
    assert "\nclip," in bench.report(tmp_path / "out").with_name("curves.csv").read_text()


def read_output(capsys: pytest.CaptureFixture[str], *words: str) -> tuple[object, str]:
    code: object = 0
    try:
        main([*words])
    except SystemExit as ended:
        code = ended.code
    captured = capsys.readouterr()
    return code, captured.out + captured.err


@pytest.mark.slow
def test_fetch_downloads_supported_models_and_rejects_others_early(
    siglip: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    held = {file.name: file.read_bytes() for file in siglip.iterdir()}
    hub = Hub(
        {
            "owner/siglip": {**held, "pytorch_model.bin": b"pickled", "onnx/model.onnx": b"other"},
            "owner/vit": {"config.json": b'{"model_type": "vit"}', "model.safetensors": b"large"},
            "owner/timm": {"config.json": b'{"architecture": "resnet18"}', "model.safetensors": b"large"},
            "owner/old": {"config.json": held["config.json"], "pytorch_model.bin": b"large"},
            "owner/open": {"open_clip_config.json": b"{}", "open_clip_model.safetensors": b"large"},
        }
    )
    choose = ("--set", "metrics.clip.model=hub:owner/{}")
    with use_hub(hub, tmp_path):
        with pytest.raises(WeightsError, match=r"not on this machine: run `python -m bench fetch clip --set"):
            ClipScore(model="hub:owner/siglip").begin(PROMPT, 10.0)
        for name, why in (
            ("vit", "type 'vit'"),
            ("timm", "not in transformers' format"),
            ("old", "no weights in safetensors"),
            ("open", "contains open_clip_con"),
        ):
            code, text = read_output(capsys, "fetch", "clip", choose[0], choose[1].format(name))
            assert code != 0
            assert why in text
        assert set(hub.sent) == {"config.json"}
        code, text = read_output(capsys, "fetch", "clip", choose[0], choose[1].format("siglip"))
        assert code == 0, text
        assert set(hub.sent) == set(held)
        assert ClipScore(model="hub:owner/siglip").begin(PROMPT, 10.0)
        _, doctor = read_output(capsys, "doctor", "--profile", "paper", *(word.format("siglip2") for word in choose))
        assert "skipping clip: no owner/siglip2 on this machine: run `python -m bench fetch clip --set" in doctor
