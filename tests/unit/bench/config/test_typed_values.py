"""A value has the type of its setting, whether it comes from `--set`, from a profile or from the Python API."""

import dataclasses
import inspect
import json
import random
import re
import shlex
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from bench.config.catalog import find_plugins
from bench.config.plugin import find_section, strip_description
from bench.config.profile import load_profile, packaged_profiles
from bench.config.settings import construct, resolve_settings
from bench.config.typed_values import read_section
from bench.errors import ConfigError
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from tests.support.command_lines import bench
from tests.support.repositories import define_method, get_means, run, write

pytestmark = pytest.mark.usefixtures("workdir")


TEXTS = [
    "False",
    "None",
    "true",
    "1234567",
    "1.10",
    "1e5",
    "007",
    ".5",
    "[1]",
    "(1, 2)",
    '{"a": 1}',
    "2024-01-01",
    "a b",
]
"""Text that looks like another type."""

TOP = """
from dataclasses import field
from typing import TYPE_CHECKING, Any, Literal
if TYPE_CHECKING:
    import torch
    from typing import Optional
Scale = float | list[float]
def defaults(): return {"tiled": True, "steps": 8, "style": "plain", "size": "auto", "sampler": {"eta": 0.0}}
"""

FIELDS = {
    "ema": "bool = True",
    "tiled": "Optional[bool] = None",
    "revision": "str = 'main'",
    "suffix": "str | None = None",
    "seed": "int | None = 0",
    "limit": "int | None = None",
    "rate": "float = 1",
    "scale": "Scale | None = None",
    "mode": "int | Literal['auto'] = 'auto'",
    "names": "list[str] = field(default_factory=list)",
    "switches": "dict[str, list[bool]] = field(default_factory=dict)",
    "dtype_name": "torch.dtype = 'float16'",
    "anything": "Any = None",
    "arguments": "dict[str, Any] = field(default_factory=defaults)",
}


@pytest.fixture(scope="module")
def plugin_file(tmp_path_factory):
    """Return a plugin whose annotations are strings. Its level says whether `arguments.tiled` is on."""
    fields = "; ".join(f"{name}: {declaration}" for name, declaration in FIELDS.items())
    source = define_method("ours", "level = 200 if self.arguments['tiled'] else 100", TOP, fields)
    file = tmp_path_factory.mktemp("plugin") / "ours.py"
    file.write_text(f"from __future__ import annotations\n{source}")
    return str(file)


@pytest.fixture(scope="module")
def catalog(plugin_file):
    return find_plugins([plugin_file])


def resolve(plugin, profile):
    return resolve_settings(plugin.cls, strip_description(find_section(plugin, profile)), {}, plugin.info.name)


def get_setting(settings, path):
    """Return a setting as JSON, as it enters a cache key. Unlike `==`, this tells 1 from 1.0 and from True."""
    for name in path.split("."):
        settings = settings[name]
    return json.dumps(settings)


# -- all built-in settings ---------------------------------------------------------------------------------------------

EXAMPLES = {"bool": True, "int": 1, "float": 1.0, "str": "", "Drop": 1}
"""A value of each type with which the annotation of a built-in setting without a default begins."""


def draw_value(example, rng, path=""):
    """Return a random value of the example's type, and one way to type it after `--set KEY=`."""
    if isinstance(example, bool):
        value = rng.random() < 0.5
        return value, rng.choice([str(value), str(value).lower(), "yes" if value else "off"])
    if isinstance(example, int):
        value = rng.randrange(100)
        return value, str(value)
    if isinstance(example, float):
        value = rng.randrange(1, 100) / 100
        return value, rng.choice([str(value), str(value).removeprefix("0"), f"{value:e}"])
    if isinstance(example, str):
        value = rng.choice(TEXTS)
        needs_quotes = "." in path and value in ("true", "[1]")  # Inside a dictionary, these may replace text.
        return value, json.dumps(value) if needs_quotes else rng.choice([value, json.dumps(value)])
    values = [draw_value(item, rng)[0] for item in example if not isinstance(item, dict)]
    return values, rng.choice([repr(values), json.dumps(values)])


def list_examples(plugin, profile):
    """Yield the dotted name of each setting and of each entry of its dictionaries, with a value of its type."""
    annotations = {
        field.name: field.type if isinstance(field.type, str) else inspect.formatannotation(field.type)
        for field in dataclasses.fields(plugin.cls)
    }
    for name, value in resolve(plugin, profile).items():
        if isinstance(value, dict):
            yield from ((f"{name}.{key}", item) for key, item in value.items() if "." not in key)
            yield f"{name}.new", "" if annotations[name] == "dict[str, str]" else 0.5
        elif value is None:
            example = EXAMPLES[annotations[name].split()[0]]
            yield name, [example] if example == "" else example  # A bare None would be ambiguous for optional text.
        else:
            yield name, value


@pytest.mark.slow
@pytest.mark.parametrize("parent", ["mini", "paper"])
def test_every_built_in_setting_gets_the_same_value_by_every_route(parent, catalog):
    rng = random.Random(parent)
    original = load_profile(parent)
    plugins = [*catalog.with_sections(original.methods).methods.values(), *catalog.metrics.values()]
    plugins = [plugin for plugin in plugins if plugin.is_built_in or plugin.is_preset]
    examples = [(plugin, *example) for plugin in plugins for example in list_examples(plugin, original)]
    keys = [f"{plugin.kind}.{plugin.info.name}.{path}" for plugin, path, _ in examples]
    values, texts = zip(*(draw_value(example, rng, path) for _, path, example in examples), strict=True)
    lines = [f"{key} = {json.dumps(value)}" for key, value in zip(keys, values, strict=True)]
    Path("all.toml").write_text("\n".join([f'extends = "{parent}"', *lines]))

    routes = {
        "--set": load_profile(parent, [f"{key}={text}" for key, text in zip(keys, texts, strict=True)]),
        "profile": load_profile("all.toml"),
        "Python": load_profile(parent, dict(zip(keys, values, strict=True))),
    }
    assert len(keys) > 500
    for route, profile in routes.items():
        resolved = {plugin.info.name: resolve(plugin, profile) for plugin in plugins}
        for (plugin, path, _), value, text in zip(examples, values, texts, strict=True):
            assert get_setting(resolved[plugin.info.name], path) == json.dumps(value), (
                route,
                plugin.info.name,
                path,
                text,
            )


def test_the_built_in_profiles_already_have_the_right_types(catalog):
    plugins = {**catalog.with_sections(load_profile("paper").methods).methods, **catalog.metrics}
    sections = {}
    for profile in map(load_profile, packaged_profiles()):
        sections |= {
            (name, json.dumps(section)): section for name, section in (profile.methods | profile.metrics).items()
        }
    for (name, text), section in sections.items():
        typed = read_section(plugins[name].cls, section)
        assert (json.dumps(typed.values), typed.errors, typed.warnings) == (text, [], [])


# -- a user's plugin ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("override", "expected"),
    [
        ("ema=False", False), ("ema=0", False), ("tiled=FALSE", False), ("tiled=None", None),
        ("revision=1234567", "1234567"), ("revision=1.10", "1.10"), ("revision=None", "None"),
        ("suffix=None", None), ("suffix='None'", "None"), ("suffix=none", "none"), ("suffix=False", "False"),
        ("seed=None", None), ("limit=null", None), ("limit=007", 7), ("rate=.5", 0.5),
        ("scale=(1., .5)", [1.0, 0.5]), ("mode=3", 3), ("mode=auto", "auto"), ("names=[1, 'b']", ["1", "b"]),
        ("switches={a = [True, false, 'no']}", {"a": [True, False, False]}), ("dtype_name=16", "16"),
        ("anything={'a': None}", {"a": None}), ("arguments.tiled=no", False), ("arguments.steps=None", None),
        ("arguments.style=12", "12"), ("arguments.sampler.eta='.5'", 0.5), ("arguments.new=False", False),
    ],
)  # fmt: skip
def test_text_is_read_in_the_type_of_its_setting(override, expected, catalog):
    settings = resolve(catalog.methods["ours"], load_profile("mini", [f"methods.ours.{override}"]))
    assert get_setting(settings, override.partition("=")[0]) == json.dumps(expected)


@pytest.mark.parametrize(
    ("override", "stored"),
    [
        ("rate=2", 2), ("scale=2", 2), ("tiled=0", 0), ("limit=2.5", 2.5), ("limit=auto", "auto"), ("scale=a", "a"),
        ("anything=0,1", "0,1"), ("anything=off", "off"), ("arguments.sampler.eta=1", 1), ("arguments.tiled=0", 0),
        ("arguments.steps=7.5", 7.5), ("arguments.steps=[1, 2]", [1, 2]), ("arguments.steps=auto", "auto"),
        ("arguments.steps='few'", "few"), ("arguments.size=512", 512), ("arguments.style=false", False),
        ("arguments.style=['a']", ["a"]), ("arguments.style=None", "None"), ("arguments.new='False'", "False"),
        ("arguments.tiled=int8", "int8"), ("arguments.steps=7,5", "7,5"), ("arguments.sampler.eta=off", "off"),
    ],
)  # fmt: skip
def test_a_value_that_worked_in_earlier_releases_keeps_its_key(override, stored, catalog):
    settings = resolve(catalog.methods["ours"], load_profile("mini", [f"methods.ours.{override}"]))
    assert get_setting(settings, override.partition("=")[0]) == json.dumps(stored)


@pytest.mark.parametrize(
    ("overrides", "advice"),
    [
        (["methods.ours.ema=maybe"], "ours.ema: .*Write true or false$"),
        (["methods.ours.limit=many"], "Write an integer such as 8, or None.*takes text, write '\"many\"'"),
        (["methods.ours.names=a,b"], "Write a list such as"),
        ({"methods.ours.ema": None}, "got 'null'.*Write true or false"),
        ({"methods.ours.revision": 1.1}, "Write text in quotes"),
        (["run.seeds=0,1"], "run.seeds: .*Write a list such as"),
    ],
)
def test_an_unreadable_value_gets_an_error_that_shows_what_to_write(overrides, advice, catalog):
    with pytest.raises(ConfigError, match=advice):
        resolve(catalog.methods["ours"], load_profile("mini", overrides))


def test_a_value_of_another_type_that_may_be_meant_gets_one_warning(plugin_file, capsys):
    prepare_run(RunOptions(methods="ours", plugins=[plugin_file], overrides=["methods.ours.limit=2.5"]))
    assert capsys.readouterr().err.count("warning: methods.ours.limit: Expected 'int | null'") == 1


def read_arguments(catalog, *overrides, profile="mini"):
    """Return the plugin's `arguments` after some overrides as a shell passes them, and the warnings."""
    words = [f"methods.ours.{word}" for override in overrides for word in shlex.split(override)]
    typed = read_section(catalog.methods["ours"].cls, load_profile(profile, words).methods["ours"])
    return typed.values["arguments"], typed.warnings


@pytest.mark.parametrize(
    ("key", "text", "meaning"),
    [
        ("new", "off", False), ("new", "FALSE", False), ("new", "Yes", True), ("new", "none", None), ("new", "007", 7),
        ("size", "no", False), ("steps", "off", False), ("style", "False", False), ("style", "21", 21),
        ("style", ".5", 0.5), ("style", "1e-5", 1e-5), ("style", "None", None),
    ],
)  # fmt: skip
def test_ambiguous_text_gets_a_warning_whose_spellings_give_each_meaning(key, text, meaning, catalog):
    arguments, (warning,) = read_arguments(catalog, f"arguments.{key}={text}")
    assert arguments == {key: text}
    advice, quoted = warning.split(". For the text, write ")
    assert read_arguments(catalog, f"arguments.{key}={quoted}") == ({key: text}, [])

    if line := re.search("`(.*)` in its section of a profile", advice):
        Path("mine.toml").write_text(f'extends = "mini"\n[methods.ours]\n{line[1]}')
        result = read_arguments(catalog, profile="mine.toml")
    elif table := re.search("whole table, as in (.*)", advice):
        result = read_arguments(catalog, f"arguments={table[1]}")
    else:
        result = read_arguments(catalog, f"arguments.{key}={advice.split()[-1]}")
    assert json.dumps(result) == json.dumps([{key: meaning}, []])


def test_a_word_gets_a_warning_only_if_it_replaces_another_type(catalog):
    _, (warning,) = read_arguments(catalog, "arguments.tiled=Flase", "arguments.style=bold", "arguments.new=0,1")
    assert warning.startswith("arguments.tiled stays the text 'Flase'. Write true or false")


def test_check_gives_the_warning_once(plugin_file):
    output = bench("check", plugin_file, "--set", "methods.ours.arguments.tiled=Flase").output
    assert output.count("warning: methods.ours.arguments.tiled stays the text") == 1


def test_a_variant_takes_the_types_of_the_section_that_it_inherits(catalog):
    sweep = 'off = { class = "cogvideox_5b_i2v", arguments.use_dynamic_cfg = "False" }\nlow = { class = "off" }'
    Path("sweep.toml").write_text(f'extends = "table1"\n[methods]\n{sweep}')
    profile = load_profile("sweep.toml", ["methods.low.arguments.use_dynamic_cfg=on", "methods.low.title=1.10"])
    methods = catalog.with_sections(profile.methods).methods
    assert resolve(methods["off"], profile)["arguments"]["use_dynamic_cfg"] is False
    assert resolve(methods["low"], profile)["arguments"]["use_dynamic_cfg"] is True
    assert methods["low"].info.title == "1.10"


def test_the_settings_of_the_run_have_their_types():
    overrides = ["name=2024", "keep_models_loaded=False", "run.weights_dir=1.10", "run.timeout=.5", "run.seeds=(0, 1)"]
    profile = load_profile("mini", overrides)
    assert (profile.name, profile.together) == ("2024", False)
    assert (profile.run.weights_dir, profile.run.timeout, profile.run.seeds) == ("1.10", 0.5, (0, 1))
    assert load_profile("mini", {"run.workers": "2"}).run.workers == 2


@pytest.mark.parametrize("value", [False, "False", None])
def test_the_python_api_turns_an_argument_off(value, plugin_file):
    assert get_means(run("ours", plugin_file, set={"methods.ours.arguments.tiled": value})) == {"ours": 100}


def test_a_path_is_stored_as_text_and_constructed_as_a_path():
    @dataclasses.dataclass
    class Model:
        checkpoint: Path = Path("model.pt")
        config: Path = dataclasses.field(default_factory=lambda: Path("model.yaml"))
        lora: Path | None = None

        @classmethod
        def add_stored_settings(cls, settings):
            assert isinstance(settings["checkpoint"], Path)
            return settings

    defaults = resolve_settings(Model, {}, {}, "methods.model")
    assert defaults == {"checkpoint": "model.pt", "config": "model.yaml", "lora": None}
    assert construct(Model, defaults, "model") == Model()

    settings = resolve_settings(Model, {"checkpoint": "new.pt", "lora": "lora.pt"}, {}, "model")
    assert construct(Model, settings, "model") == Model(Path("new.pt"), lora="lora.pt")


def test_a_weights_dir_that_equals_a_path_default_arrives_as_absolute_text():
    source = define_method("mine", "level = 1", "from pathlib import Path\n", "weights_dir: Path = Path('weights')")
    Path("mine.py").write_text(source)
    cls = find_plugins(["mine.py"]).methods["mine"].cls
    settings = resolve_settings(cls, {}, {"weights_dir": "weights"}, "mine")
    assert construct(cls, settings, "mine").weights_dir == str(Path("weights").absolute())


def test_a_profiles_value_that_gets_another_type_gets_a_warning():
    @dataclass
    class Model:
        options: dict[str, str] = field(default_factory=dict)

    (warning,) = read_section(Model, {"options": {"steps": 4, "sampler": "ddim"}}).warnings
    assert warning.startswith("options.steps: 4 is read as '4'")


@pytest.mark.usefixtures("workdir", "shared_imports")
@pytest.mark.parametrize(
    ("key", "text", "advice"),
    [
        ("quantize", "int8", "Write true or false"),
        ("window", "21", "For the number, write `options.window = 21`"),
        ("tiled", "off", "For the Boolean, write false"),
    ],
)
def test_text_in_an_untyped_dictionary_reaches_the_method_with_a_warning(key, text, advice):
    options = "options: dict = field(default_factory=lambda: {'window': 'full', 'quantize': False})"
    body = f"level = 50; assert self.options[{key!r}] == {text!r}"
    write({"model.py": define_method("mine", body, "from dataclasses import field\n", options)})
    command = "run --methods mine --plugin model.py --prompts 1 --frames 20 --metrics scuts --executor serial --quiet"
    output = bench(*command.split(), "--set", f"methods.mine.options.{key}={text}").output
    assert f"warning: methods.mine.options.{key} stays the text '{text}'. {advice}" in output
