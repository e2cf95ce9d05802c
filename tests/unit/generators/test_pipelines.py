"""The offloading of a pipeline that does not come from diffusers, and the token ids of prompts."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from generators.mini.tokenizer import build_tokenizer
from generators.pipelines import TEXT_FILLS, clip_token_ids, move_to_device
from tests.support.models.tiny_networks import pretrained_tokenizer

START, END = 49406, 49407
ORIGINAL_IDS = {
    "A child\u2019s \u201ckite\u201d": [320, 2913, 568, 257, 19867, 257],
    "A \ufb01eld of \ufb02owers": [320, 1570, 539, 4023],
    "Salt &amp; pepper&#33;": [6611, 261, 8253, 256],
    "\u039f\u0394\u039f\u03a3 \u732b\uff01": [138, 123, 138, 112, 138, 123, 139, 480, 163, 234, 360, 256],
    "kite " * 100: [19867] * 75,
    "": [],
}
"""The ids of `CLIPTokenizer` in transformers 4.39.3 with ftfy, between the start and the end token."""

ORIGINAL_IDS_BY_PAD_TOKEN = {
    "!": {
        "A kite rises!!": [320, 19867, 13362, 0, 0],
        "a <b> &amp; c! d &amp; e": [320, 283, 321, 285, 261, 6259, 282, 322, 0, 323, 261, 324],
    },
    "<|endoftext|>": {
        "A kite rises!!": [320, 19867, 13362, 748],
        "a <b> &amp; c! d &amp; e": [320, 283, 321, 285, 261, 6259, 282, 322, 256, 323, 261, 6259, 282, 324],
    },
}
PROMPTS = [*ORIGINAL_IDS, *ORIGINAL_IDS_BY_PAD_TOKEN["!"]]


def test_sequential_offloading_needs_only_the_public_method():
    pipeline = Mock(spec=["enable_sequential_cpu_offload"])
    move_to_device(pipeline, SimpleNamespace(offload="sequential", device="cuda"))
    pipeline.enable_sequential_cpu_offload.assert_called_once_with(device="cuda")


@pytest.mark.slow
@pytest.mark.parametrize("pad_token", ORIGINAL_IDS_BY_PAD_TOKEN)
def test_a_pretrained_tokenizer_gives_the_ids_of_transformers_4(pad_token):
    tokenizer = pretrained_tokenizer(pad_token)
    for prompt, ids in (ORIGINAL_IDS | ORIGINAL_IDS_BY_PAD_TOKEN[pad_token]).items():
        expected = [START, *ids, END, *[tokenizer.pad_token_id] * (75 - len(ids))]
        assert clip_token_ids(tokenizer, [prompt], "tokenizer").tolist() == [expected], prompt


@pytest.mark.slow
def test_padding_with_zero_gives_the_ids_of_open_clip():
    import open_clip

    assert clip_token_ids(pretrained_tokenizer("!"), PROMPTS, "zero").tolist() == open_clip.tokenize(PROMPTS).tolist()


@pytest.mark.parametrize("fill", TEXT_FILLS)
def test_the_toy_tokenizer_does_not_clean_prompts(fill):
    actual = clip_token_ids(build_tokenizer(), PROMPTS, fill).tolist()
    expected = build_tokenizer()(PROMPTS, truncation=True).input_ids
    assert [row[: len(ids)] for row, ids in zip(actual, expected, strict=True)] == expected
