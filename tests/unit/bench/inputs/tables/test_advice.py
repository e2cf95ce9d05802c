"""Following the advice in an error of the prompt and manifest readers gives every video its own prompt."""

import re
from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect

PROMPTS = ["A frog floats, then dives.", "A red bird spreads its wings.", "Two boats lie by the sea."]
FIELD_SEPARATORS = ["\t", "|", " | ", "||", "|||", "@@", " @@ "]
TABLE_SEPARATORS = [",", ";", "\t", "|"]


@pytest.fixture(autouse=True)
def workdir(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("m").mkdir()
    for number in range(len(PROMPTS)):
        Path(f"m/{number}.mp4").touch()


def read(lines, name="p.txt", **options):
    """Return the videos in the order of their names, from a prompt list `p.*` or a manifest `m.*`."""
    Path(name).write_text("\n".join(lines))
    videos = collect([], "", name) if name.startswith("m.") else collect(["m"], name, "", **options)
    return sorted(videos, key=lambda video: video.path)


def read_prompts(lines, name="p.txt"):
    return [video.prompt for video in read(lines, name)]


def read_error(lines, name="p.txt"):
    with pytest.raises(ConfigError) as error:
        read(lines, name)
    return str(error.value)


def fill(template, separator):
    return [template.replace("~", separator).format(n=n, p=prompt) for n, prompt in enumerate(PROMPTS)]


@pytest.mark.parametrize("separator", FIELD_SEPARATORS)
@pytest.mark.parametrize("comments", [[], ["# my list", "// second try"]])
@pytest.mark.parametrize(
    "template", ["{p}~blur", "low quality~{p}", "{n}~{p}~blur", "{n}.mp4~blur~{p}~dark", "my images/{n}.jpg~{p}"]
)
def test_every_remedy_for_unclear_fields_works(template, comments, separator):
    lines = fill(template, separator)
    message = read_error([*comments, *lines])
    (header,) = re.findall("such as `(.*?)`", message)
    assert read_prompts([header, *comments, *lines]) == read_prompts([*comments, header, *lines]) == PROMPTS
    if "the header `prompt`" in message:
        assert read_prompts(["prompt", *comments, *lines]) == lines
    if "--switch-every" in message:
        for video, prompt in zip(read([*comments, *lines], switch_every="5s"), PROMPTS, strict=True):
            assert prompt in [segment.text for segment in video.texts]


@pytest.mark.parametrize("separator", FIELD_SEPARATORS)
@pytest.mark.parametrize("template", ["{n}. {p}", "{n}.mp4: {p}", "{p} --seed 4", "{p}"])
def test_a_header_is_not_advised_if_it_would_leave_markup_in_the_prompts(template, separator):
    message = read_error(fill(template + "~blur", separator))
    assert ("names each field" in message) == (template == "{p}")
    assert "Delete the other fields" in message
    assert read_prompts(fill(template, separator)) == PROMPTS


@pytest.mark.parametrize("separator", FIELD_SEPARATORS)
@pytest.mark.parametrize("template", ["images/{n}.jpg~{p}", "{n}~{p}"])
def test_a_header_never_becomes_a_prompt_whatever_its_separator(template, separator):
    lines = fill(template, separator)
    assert read_prompts(lines) == PROMPTS
    for header_separator in (*FIELD_SEPARATORS, ",", ", ", ";"):
        assert read_prompts([f"image{header_separator}prompt", *lines]) == PROMPTS


def test_a_long_separator_leaves_nothing_in_the_prompt():
    assert read_prompts(["a.jpg|||a frog"])[0] == "a frog"
    assert "names each field" not in read_error(fill("{n}.jpg|||{p}~blur", "|"))


@pytest.mark.parametrize("first", ["text, neon, night", "text,neon,night", "Caption; white letters on black"])
def test_a_prompt_that_resembles_a_header_stays(first):
    assert read_prompts([first, *PROMPTS[1:]])[0] == first


@pytest.mark.parametrize("separator", TABLE_SEPARATORS)
@pytest.mark.parametrize("name", ["p.csv", "p.tsv", "m.csv", "m.tsv", "m.txt"])
@pytest.mark.parametrize(
    ("before", "advice", "after", "prompt"),
    [
        ("path~prompt\n{}~a cat~ a dog", "the separator in double", 'path~prompt\n{}~"a cat~ a dog"', "a cat~ a dog"),
        ("path~prompt\n{}~a cat~blur", "name it in the header", "path~prompt~note\n{}~a cat~blur", "a cat"),
        ("path~prompt\n{}~~a cat", "the same separators", "path~~prompt\n{}~~a cat", "a cat"),
        ('path~prompt\n{}~"a" 5" cat', "double the quotes", 'path~prompt\n{}~"""a"" 5"" cat"', '"a" 5" cat'),
        ("path~prompt~x\n{}~a cat~1\n~~1", "or delete the", "path~prompt~x\n{}~a cat~1", "a cat"),
        ("path~text~caption\n{}~a cat~b", "one of them `prompt`", "path~prompt~caption\n{}~a cat~b", "a cat"),
        ("where~what\n{}~a cat", "Rename the", "path~prompt\n{}~a cat", "a cat"),
        ("{}~a cat~blur", "names every column", "path~prompt~note\n{}~a cat~blur", "a cat"),
        ("path@@prompt\n{}@@a cat", "Separate the columns with", "path~prompt\n{}~a cat", "a cat"),
        ("", "Add a header", "path~prompt\n{}~a cat", "a cat"),
    ],
)
def test_advice_on_tables_works(before, advice, after, prompt, name, separator):
    before, after, prompt = (text.format("m/0.mp4").replace("~", separator) for text in (before, after, prompt))
    assert advice in read_error([before], name)
    assert read_prompts([after], name)[0] == prompt


FULL_LINES = ["A frog floats on a pond in the sun", "a red bird spreads its long wings", "two boats.", "A cat."]


@pytest.mark.parametrize(
    ("name", "before", "advice", "after", "first"),
    [
        ("p.txt", "\n".join(FULL_LINES), "empty line after each", "\n\n".join([*FULL_LINES, ""]), FULL_LINES[0]),
        ("p.txt", "A b.\nIt is.\n\nC d.\nHe is.", "empty line after each", "A b.\n\nIt is.\n\nC d.\n\nHe is.", "A b."),
        ("p.txt", "1. a b\n2. c d\ne f", "with its number", "1. a b\n2. c d\n3. e f", "a b"),
        ("p.txt", "- a b\n- c d\n3D\n- e f", "delete any titles", "- a b\n- c d\n- e f", "a b"),
        ("p.txt", "a b\nc\n---\nd\n---\ne", "all such lines with ###", "a b\nc\n###\nd\n###\ne", "a b"),
        ("p.txt", "a b\nc\n---\nd", "remove them", "a b\nc\nd", "a b"),
        ("p.txt", "prompt@@x\na@@b@@c\nd@@e\nf@@g", "double quotes", 'prompt@@x\n"a@@b"@@c\nd@@e\nf@@g', "a@@b"),
        ("p.txt", "prompt,x\na, b,c\nd,e\nf,g", "double quotes", 'prompt,x\n"a, b",c\nd,e\nf,g', "a, b"),
        ("p.txt", "a; b[5s] | c[5s]", "Remove the `;`", "a b[5s] | c[5s]", "a b"),
        ("p.txt", "['a b' 'c', 'd']", "Add one", "['a b', 'c', 'd']", "a b"),
        ("p.json", "[1]", '{"prompt": "…"}', '[{"prompt": "a b"}]', "a b"),
        ("p.yaml", "- a: b: c", "Quote the strings", '- "a: b: c"', "a: b: c"),
        ("p.yaml", "- @ home", "Quote the strings", '- "@ home"', "@ home"),
        ("p.yaml", "prompts:\n\t- a b", "indent with spaces", "prompts:\n  - a b", "a b"),
        ("p.yaml", "- *a b", "quote the string", '- "*a b"', "*a b"),
        ("p.csv", "prompt,prompt_index\na,0\nb,1", "Add the id", "prompt,prompt_index,id\na,0,x\nb,1,x", "a"),
    ],
)
def test_advice_on_lines_and_documents_works(name, before, advice, after, first):
    assert advice in read_error([before], name)
    assert read_prompts([after], name)[0] == first
