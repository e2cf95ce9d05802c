"""`bench.inputs.prompt_lists`: packaged suites, users' files, the paper's list, and malformed files."""

import json
from pathlib import Path

import pytest

from bench.config.prompt import PAPER_LABEL, prompts_fingerprint
from bench.errors import ConfigError
from bench.inputs import known_lists as module
from bench.inputs.prompt_lists import find_caption_file, list_packaged_sets, load_prompts, read_prompts
from generators.mini.grammar import caption, parse
from tests.conftest import shared_data


def test_long50_has_fifty_distinct_tagged_prompts() -> None:
    suite = load_prompts("long50")
    assert suite.label == "long50"
    assert len(suite.prompts) == 50
    assert len({prompt.text for prompt in suite.prompts}) == 50
    for prompt in suite.prompts:
        kinds = [tag.split(":")[0] for tag in prompt.tags]
        assert kinds == ["subject", "action", "scene", "camera"], prompt.id


@pytest.mark.parametrize(("name", "videos", "frames"), [("interactive", 40, 160), ("mini-interactive", 12, 40)])
def test_interactive_lists_change_five_times(name: str, videos: int, frames: int) -> None:
    prompts = load_prompts(name).prompts
    texts = [text for prompt in prompts for text in (prompt.text, *(change.text for change in prompt.changes))]
    assert (len(prompts), len(texts), len(set(texts))) == (videos, 6 * videos, 6 * videos)
    assert {tuple(change.at for change in prompt.changes) for prompt in prompts} == {
        tuple(range(frames, 6 * frames, frames))
    }
    if name.startswith("mini"):
        assert all(caption(parse(text)) == text for text in texts)


def test_every_packaged_suite_loads() -> None:
    assert "long50" in list_packaged_sets()
    for name in list_packaged_sets():
        assert load_prompts(name).prompts


def test_text_file(tmp_path: Path) -> None:
    file = tmp_path / "mine.txt"
    file.write_text("\ufeffa red fox\r\n\n  two otters  \n", encoding="utf-8")
    suite = load_prompts(str(file))
    assert suite.label == "mine.txt"
    assert [(prompt.id, prompt.text, prompt.tags) for prompt in suite.prompts] == [
        ("p001", "a red fox", ()),
        ("p002", "two otters", ()),
    ]


def test_json_lines_file(tmp_path: Path) -> None:
    file = tmp_path / "mine.jsonl"
    file.write_text('{"text": "a red fox"}\n\n{"id": "otters", "text": "two\u2028otters", "tags": ["animal"]}\n')
    suite = load_prompts(str(file))
    assert [(prompt.id, prompt.text, prompt.tags) for prompt in suite.prompts] == [
        ("p001", "a red fox", ()),
        ("otters", "two\u2028otters", ("animal",)),
    ]


@pytest.mark.parametrize(
    ("line", "complaint"),
    [
        ("{", r"line 2: invalid JSON"),
        ('{"id": "x"}', r"line 2: no `prompt`"),
        ('{"text": "  "}', r"line 2: no `prompt`"),
        ('{"text": "a", "tags": [3]}', r"line 2: `tags`"),
        ('{"text": "a", "id": "x"}\n{"text": "b", "id": "x"}', r"line 3: the id 'x' is already used by another prompt"),
        ('{"text": "a", "at": "10s", "id": "x"}\n{"text": "b", "at": 4}', r"line 1: no `id`"),
        ('{"text": [{"at": 0, "text": "a", "end": 4}]}', r"line 2: a changing prompt .*, not .*'end'"),
    ],
)
def test_malformed_lines_are_named(tmp_path: Path, line: str, complaint: str) -> None:
    file = tmp_path / "bad.jsonl"
    file.write_text(json.dumps({"text": "fine"}) + "\n" + line + "\n")
    with pytest.raises(ConfigError, match=complaint):
        load_prompts(str(file))


@pytest.mark.parametrize("content", ["", " \n\n"])
def test_empty_files_are_rejected(tmp_path: Path, content: str) -> None:
    file = tmp_path / "empty.txt"
    file.write_text(content)
    with pytest.raises(ConfigError, match="contains no prompts"):
        load_prompts(str(file))


def test_single_sentence_is_one_prompt(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    sentence = "a red fox runs through snow. It sleeps."
    assert [prompt.text for prompt in load_prompts(sentence).prompts] == [sentence]
    assert capsys.readouterr().err == f"note: one prompt for all: {sentence}\n"
    (tmp_path / "my list").touch()
    for name in (str(tmp_path / "my list"), "my list.docx", "fox", "a fox\na cat"):
        with pytest.raises(ConfigError, match="unknown prompts"):
            load_prompts(name)
    with pytest.raises(ConfigError, match="No such file"):
        load_prompts("my list.txt")


def test_unknown_names_missing_folders_and_bad_encodings_are_rejected(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"unknown prompts 'long51'.*long50"):
        load_prompts("long51")
    with pytest.raises(ConfigError, match="No such file"):
        load_prompts(str(tmp_path / "absent.txt"))
    (tmp_path / "folder.txt").mkdir()
    with pytest.raises(ConfigError, match="cannot be read"):
        load_prompts(str(tmp_path / "folder.txt"))
    (tmp_path / "latin.txt").write_bytes("caf\xe9".encode("latin-1"))
    with pytest.raises(ConfigError, match="not UTF-8 at byte 3"):
        load_prompts(str(tmp_path / "latin.txt"))


@pytest.mark.parametrize(
    ("name", "text", "words"),
    [
        ("p.jsonl", '{"text": "a \\ud800 fox"}\n', "line 1: `text` contains invalid Unicode"),
        ("p.jsonl", '{"text": "a fox", "tags": ["\\udcff"]}\n', "line 1: `tags` contains invalid Unicode"),
    ],
)
def test_a_lone_surrogate_is_rejected(tmp_path: Path, name: str, text: str, words: str) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(ConfigError, match=words):
        load_prompts(str(tmp_path / name))


def test_fingerprint_depends_only_on_words_and_order() -> None:
    plain = prompts_fingerprint(['it\'s "late"', "a fox"])
    assert prompts_fingerprint(["  it\u2019s \u201clate\u201d ", "", "a\u00a0 fox\t"]) == plain
    assert prompts_fingerprint(["a fox", 'it\'s "late"']) != plain
    assert prompts_fingerprint(["\uff41 fox"]) == prompts_fingerprint(["a fox"])  # NFKC: full-width letters


def test_the_papers_list_is_recognized_by_content(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "whatever.txt"
    file.write_text("a \u201cfox\u201d\nan otter\n")
    paper = module.KnownList(PAPER_LABEL, prompts_fingerprint(['a "fox"', "an otter"]), {}, ())
    monkeypatch.setattr(module, "load_known_lists", lambda: (paper,))
    assert load_prompts(str(file)).label == PAPER_LABEL
    file.write_text("a fox\nan otter\n")
    assert load_prompts(str(file)).label == "whatever.txt"


def test_published_lists_are_recognized_in_part_and_in_any_order(monkeypatch: pytest.MonkeyPatch) -> None:
    texts = [f"{count} birds" for count in range(40)]
    first = {"3": prompts_fingerprint(["a", "b", "c"])}
    birds = module.KnownList("Birds", prompts_fingerprint([*texts, texts[7]]), {}, module.compute_short_hashes(texts))
    letters = module.KnownList("Letters", prompts_fingerprint("abcdef"), first, ())
    monkeypatch.setattr(module, "load_known_lists", lambda: (birds, letters))

    def label(*prompts: str) -> str:
        return module.identify_known_list([prompt] for prompt in prompts)

    assert label(*texts) == label(*reversed(texts)) == label(*texts, texts[7]) == "Birds"
    assert label(*texts[:5]) == label(*reversed(texts[:5])) == "first 5 of Birds"
    assert label(*texts[:3]) == label(*texts[1:9]) == label(*texts, "a cat") == ""
    assert (label(*"abcdef"), label(*"abc"), label(*"abcd")) == ("Letters", "first 3 of Letters", "")
    assert module.identify_known_list([texts[:6], texts[6:12]]) == "first 2 of Birds"  # two changing prompts
    assert module.fingerprint_prompt_list(texts) == birds.sha256
    assert module.fingerprint_prompt_list(texts[1:]) == prompts_fingerprint(texts[1:])


@pytest.mark.slow
def test_stored_hashes_match_the_published_lists() -> None:
    folder = shared_data("lists")
    names = {
        "vbench_all_dimension.txt": "VBench",
        "vbench_color.json": "VBench, color",
        "self_forcing_all_dimension_extended.txt": "VBench, extended by Self-Forcing",
        "helios_t2v_prompts.csv": "Helios",
        "memflow_interactive_benchmark.jsonl": "MemFlow, interactive",
    }
    for file, name in names.items():
        assert load_prompts(str(folder / file)).label == name
        entries = [[text.text for text in entry.texts] for entry in read_prompts(str(folder / file))]
        assert module.identify_known_list(entries[:17]) == f"first 17 of {name}"


def test_list_of_files_is_rejected_as_a_prompt_list(tmp_path: Path) -> None:
    for name, text in (("v.txt", "a.mp4\nb.mp4\n"), ("v.json", '{"rain": "a.mp4", "sun": "b.mp4"}')):
        (tmp_path / name).write_text(text)
        with pytest.raises(ConfigError, match=r"lists files, such as 'a\.mp4', instead of prompts"):
            read_prompts(str(tmp_path / name))


@pytest.mark.parametrize("text", ["id\n1\n2\n", "Eingabe\na cat\na dog\n"])
def test_unknown_single_column_header_is_not_read_as_a_prompt(tmp_path: Path, text: str) -> None:
    (tmp_path / "p.csv").write_text(text)
    with pytest.raises(ConfigError, match="no column is called `prompt`"):
        read_prompts(str(tmp_path / "p.csv"))


@pytest.mark.parametrize("title", ["prompt, v2", "# a comment\nprompt", "# a comment\nid|prompt"])
def test_a_title_above_numbered_prompts_changes_no_prompt(tmp_path, title):
    (tmp_path / "list.txt").write_text(f'{title}\n1|"Hi on a sign\n2|a dog runs\n')
    assert [prompt.text for prompt in read_prompts(str(tmp_path / "list.txt"))] == ['"Hi on a sign', "a dog runs"]


@pytest.mark.parametrize("caption", ["A fox runs..txt", "A fox runs.txt", "A fox runs..json"])
def test_a_folder_of_frames_that_ends_in_a_period_has_the_same_caption_on_every_python(tmp_path, caption):
    (tmp_path / caption).touch()
    assert find_caption_file(tmp_path / "A fox runs.") == tmp_path / caption


@pytest.mark.parametrize(("opening", "closing"), [("[", "]"), ('{"a": ', "}")])
@pytest.mark.parametrize(("depth", "names"), [(100, ["kind", "tree"]), (101, ["kind"]), (600, ["kind"])])
def test_a_deeply_nested_column_counts_as_data(tmp_path, opening, closing, depth, names):
    file = tmp_path / "prompts.jsonl"
    file.write_text(f'{{"prompt": "a fox", "kind": "pet", "tree": {opening * depth}1{closing * depth}}}\n')
    (columns,) = load_prompts(str(file)).extra.values()
    assert list(columns) == names


def test_further_columns_omit_secrets_and_embeddings(tmp_path):
    file = tmp_path / "prompts.jsonl"
    file.write_text(f'{{"prompt": "a fox", "kind": "pet", "api_key": "q81Zk20xLm5v", "embedding": {[[0.5] * 512]}}}\n')
    (columns,) = load_prompts(str(file)).extra.values()
    assert columns["kind"] == "pet"
    assert "embedding" not in columns
    assert "q81Zk20xLm5v" not in str(columns)


def write_list_with_column(file: Path, name: str, value: str) -> str:
    file.write_text(f"prompt,{name},image\na red fox,{value}1,{value}1.jpg\ntwo kites,{value}2,{value}2.jpg\n")
    return str(file)


@pytest.mark.parametrize("name", ["key", "scene_key"])
def test_hidden_column_is_named_once_and_renaming_keeps_its_values(tmp_path, capsys, name):
    fox, _ = read_prompts(write_list_with_column(tmp_path / "p.csv", name, "00000001004"))
    (warning,) = capsys.readouterr().err.splitlines()
    assert fox.prompt_extra[name].startswith("<hidden-")
    assert f"the column {name!r} is named like a secret" in warning
    assert "00000001004" not in warning

    advised = warning.split("'")[-2]
    fox, _ = read_prompts(write_list_with_column(tmp_path / "p.csv", advised, "00000001004"))
    assert fox.prompt_extra == {advised: "000000010041", "image": "000000010041.jpg"}
    assert capsys.readouterr().err == ""


def test_renaming_is_not_advised_for_a_secret_under_any_name(tmp_path, capsys):
    read_prompts(write_list_with_column(tmp_path / "p.csv", "source", "https://me:hunter2x@example.org/"))
    warnings = capsys.readouterr().err
    assert "the column 'source' seems to contain secrets" in warnings
    assert "Renaming" not in warnings
    assert "hunter2x" not in warnings


def test_column_named_key_with_ordinary_values_gets_no_warning(tmp_path, capsys):
    fox, _ = read_prompts(write_list_with_column(tmp_path / "p.csv", "key", "fox"))
    assert (fox.prompt_extra["key"], capsys.readouterr().err) == ("fox1", "")
