"""Secrets are found wherever settings hold them, and ordinary settings and texts stay as they are."""

import json
import tomllib
from urllib.parse import quote_plus

import pytest

from bench.errors import MAX_MESSAGE_LENGTH, sanitize
from generators.supervision.redaction import find_secrets, redact, redact_settings
from tests.conftest import REPOSITORY

KEY = "made-up-4711"


@pytest.mark.parametrize(
    "settings",
    [
        {"api_key": KEY},
        {"arguments": {"token": KEY}},
        {"falKey": KEY},
        {"api_keys": {"video": KEY}},
        {"headers": {"Authorization": f"Bearer {KEY}"}},
        {"endpoint": f"https://example.org/v1?size=2&key={KEY}&seed=3"},
        {"proxy": f"https://ada:{KEY}@example.org"},
        {"argv": ["infer", "--replicate-token", KEY]},
        {"argv": ["infer", f"service.api_key={KEY}"]},
        {"argv": ["sh", "-c", f"infer --api-key '{KEY}' --fast"]},
        {"argv": ["curl", "-H", f"x-api-key: {KEY}"]},
        {"files": {"config.json": json.dumps({"client_secret": KEY})}},
        {"api_key": KEY, "url": f"https://example.org/{KEY}/video"},
    ],
    ids=str,
)
def test_a_key_is_hidden_but_still_tells_settings_apart(settings):
    stored = redact_settings(settings)
    assert KEY not in str(stored)
    assert KEY not in redact(f"401 for {KEY}", find_secrets(settings, {}))
    assert redact_settings(stored) == stored
    assert not find_secrets(stored, {})
    assert redact_settings(json.loads(json.dumps(settings).replace("4711", "4712"))) != stored


def test_ordinary_settings_stay_even_if_a_password_is_one_of_their_words(monkeypatch):
    monkeypatch.setenv("DB_PASSWORD", "ubuntu")
    settings = {
        "tokenizer": "google/umt5-xxl-2024",
        "keyframes": "0000-0016-0032",
        "eos_token": "<|endoftext|>",
        "key": "state_dict",
        "feature_key": "pool3_2048",
        "score_keys": ["temporalconsistency", "meanCLIPSimilarity", "val/backgroundconsistency_v2", "hf_transformers"],
        "token": "person",
        "api_key_file": "/home/ubuntu/key.txt",
        "negative_prompt": "a secret: moss-covered door, low key lighting",
        "argv": ["infer", "--max_tokens", "1000000", "--ckpt_key", "ema_0.9999_model", "--use_auth_token", "{prompt}"],
        "secret_model": {"scheduler": "flow-matching"},
    }
    assert redact_settings(settings) == settings
    assert not find_secrets(settings, {})


def test_built_in_profiles_and_prompts_have_no_secrets():
    for file in (REPOSITORY / "bench/config").rglob("*.toml"):
        assert "<hidden" not in str(redact_settings(tomllib.loads(file.read_text("utf-8")))), file
    prompts = "".join(file.read_text("utf-8") for file in (REPOSITORY / "prompts").glob("*.*"))
    assert prompts
    assert redact(prompts, {}) == prompts


@pytest.mark.parametrize("text", ["Client(api_key=self.api_key)", "missing key: blocks.10.attentions.1.attn1.weight"])
def test_ordinary_errors_stay(text):
    assert redact(text, {}) == text


@pytest.mark.parametrize("escape", [repr, json.dumps, quote_plus])
def test_an_escaped_secret_is_redacted(escape):
    password = "größe/a+b\\c="
    assert redact(escape(password), find_secrets({"password": password})).strip("'\"") == "$PASSWORD"


def test_a_long_message_is_not_cut_inside_a_key():
    assert "made" not in sanitize("." * (MAX_MESSAGE_LENGTH - 10) + KEY)


@pytest.mark.parametrize(
    ("argv", "key"),
    [
        (["api_key: my-made-up-key"], "my-made-up-key"),
        (["-H", "Authorization: Bearer made-up-42"], "made-up-42"),
        (["--key", "sk-made-up-key"], "sk-made-up-key"),
        (["--key", "madeUp77ggggg"], "madeUp77ggggg"),
        (["--key", "mAdeUPkeYmaDeuPk"], "mAdeUPkeYmaDeuPk"),
        (["--key", "madeupke" * 4], "madeupke" * 4),
    ],
)
def test_short_keys_are_found_by_a_clear_name_or_by_their_shape(argv, key):
    assert key not in str(redact_settings({"argv": argv}))
    assert key not in redact(f"401 for {key}", find_secrets({"argv": argv}, {}))


@pytest.mark.parametrize(
    "prefix", ["hf_", "ghp_", "github_pat_", "glpat-", "r8_", "sk-", "sk-proj-", "AIza", "xoxb-", "wandb_v1_"]
)
@pytest.mark.parametrize("text", ["{}", "https://{}@example.org/a.git", "?next=t%3D{}", r"'denied\n{}'", "\x1b[31m{}"])
def test_a_key_with_a_known_prefix_is_a_secret_anywhere(prefix, text):
    key = prefix + "madeUp" * 6
    assert redact(text.format(key), {}) == text.format("$KEY")
    assert "madeUp" not in str(redact_settings({"model_name": text.format(key)}))
    assert redact(key, find_secrets(environment={"READER": key})) == "$READER"


@pytest.mark.parametrize(
    "text",
    [
        "hf_hub_download",
        "rlhf_" + "0a" * 20,
        "task-" + "0a" * 20,
        "sk-" + "video-" * 8,
        "sk-" + "Wan21-" * 8,
        f"lora_r8_{'0a' * 16}.pt",
    ],
)
def test_a_name_that_resembles_a_prefixed_key_stays(text):
    assert redact(text, {}) == text
    assert redact_settings({"weights": text}) == {"weights": text}


def test_an_env_table_has_the_same_secrets_as_the_environment():
    table = {"MY_TOKEN": "made-up-horse", "ATTN_BACKEND": "flash_attn"}
    assert [*find_secrets({"env": table}, environment={})] == ["made-up-horse"]


@pytest.mark.parametrize(
    "name", ["Key", "token", "passwd", "SECRET", "Authorization", "bearer", "cookie", "credentials"]
)
def test_every_kind_of_name_reveals_a_key_in_a_text(name):
    assert redact(f"{name}={KEY}", {}) == f"{name}=${name.upper()}"


def test_ordinary_output_skips_the_slow_patterns(monkeypatch):
    for name in ("ASSIGNMENT", "PREFIXED_KEY"):
        monkeypatch.setattr(f"generators.supervision.redaction.{name}", None)
    assert redact(f"loss=0.123456789 for {KEY}", {KEY: "mine"}) == "loss=0.123456789 for $MINE"
