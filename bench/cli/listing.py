"""Build the tables and descriptions that `list` prints."""

import dataclasses
import json
import re
from collections.abc import Mapping
from typing import Any

from bench._system.console import join_words
from bench._system.portability import quote_argument
from bench.cli.card_text import format_card
from bench.cli.docstrings import read_introduction, read_public_functions, read_setting_descriptions
from bench.config.catalog import Catalog
from bench.config.plugin import Plugin, find_section, strip_description
from bench.config.pretrained_weights import list_named_weights
from bench.config.profile import Profile, RunSettings, load_profile, packaged_profiles
from bench.config.profile_sections import Settings
from bench.config.protocol import VideoRequirements, get_protocol
from bench.config.settings import resolve_settings, shared_settings
from bench.config.typed_names import find_metric_names
from bench.config.typed_values import get_defaults
from bench.errors import BenchError, ConfigError
from bench.inputs.prompt_lists import list_packaged_sets, load_prompts
from bench.planning.readiness import describe_weight_problems
from bench.planning.requests import has_toy_weights
from bench.reporting.terminal.screen import detect_screen
from generators.api import MethodClassInfo, MethodInfo, list_parent_methods
from generators.supervision.redaction import redact_settings
from generators.weights import Weights, required_weights
from metrics.api import MetricInfo
from metrics.cards import QUESTIONS, load_cards, metrics_for_question
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.names import find_name, list_metric_titles
from metrics.stability import DEGRADATION

Rows = list[tuple[str, ...]]

UNKNOWN = "unknown"

HANGING_INDENT = "      "

SHELL_SAFE_VALUE = re.compile(r'[\w.+-]+|"[^ "$`!\\]*"')
"""A number, a word, or a string without spaces in which a shell expands nothing."""


def list_methods(catalog: Catalog, profile: Profile) -> Rows:
    """Return a header and one row per method."""
    rows: Rows = [("name", "title", "state", "group", "paper", "license of the weights")]
    for name, plugin in catalog.methods.items():
        info = plugin.info
        state = _describe_state(plugin, find_section(plugin, profile), profile.run)
        rows.append((name, info.title, state, info.group, info.paper or "-", info.licence))
    return rows + [(name, "-", f"broken: {reason}", "-", "-", "-") for name, reason in _list_broken(catalog, "method")]


def describe_toy_methods(catalog: Catalog, profile: Profile) -> str:
    """Name the methods that have toy weights in a profile. Empty if there are none."""
    toys = [name for name, plugin in catalog.methods.items() if has_toy_weights(find_section(plugin, profile))]
    if not toys:
        return ""
    return (
        f"these methods are listed with toy weights, which know only drawn shapes: {', '.join(toys)}. "
        "For the pretrained models, run `python -m bench list methods --profile table1`."
    )


def list_metrics(catalog: Catalog) -> Rows:
    """Return a header and one row per metric, with the pretrained models that it needs and their download size."""
    cards = load_cards()
    rows: Rows = [("name", "title", "use", "unit", "better", "version", "weights")]
    for name, plugin in catalog.metrics.items():
        info = plugin.info
        title, use = (cards[name].display_title, cards[name].use) if name in cards else (info.title, "")
        rows.append((name, title, use or "-", info.unit, info.better, info.version, _describe_weights(plugin)))
    if TIME_TO_FAILURE.name not in catalog.metrics:
        info = TIME_TO_FAILURE
        use = cards[info.name].use
        rows.append((info.name, info.title, use, info.unit, info.better, info.version, f"as {DEGRADATION}"))
    for name, reason in _list_broken(catalog, "metric"):
        rows.append((name, f"broken: {reason}", "-", "-", "-", "-", "-"))
    return rows


def format_metric_groups(rows: Rows) -> str:
    """Format the rows of `list_metrics` as one table, with a heading for each question and one for plugins."""
    header, *lines = detect_screen().fit_rows(rows)
    remaining = {row[0]: line for row, line in zip(rows[1:], lines, strict=True)}
    groups = {}
    for question, heading in QUESTIONS.items():
        groups[heading] = [remaining.pop(name) for name in metrics_for_question(question) if name in remaining]
    groups["From plugins"] = list(remaining.values())
    sections = ["\n".join([f"# {heading}", *group]) for heading, group in groups.items() if group]
    return "\n\n".join([header, *sections])


def _describe_weights(plugin: Plugin[MetricInfo]) -> str:
    """Return a string such as "0.62 GB: CLIP (optional), RAFT", or "-" for a metric without weights."""
    name = plugin.info.name
    entries = required_weights(name)
    if not entries:
        return "-"
    optional = []
    if part := getattr(plugin.cls, "optional_part", None):
        defaults = resolve_settings(plugin.cls, {}, {}, f"metrics.{name}")
        needed = [entry for setting, entry in list_named_weights(name, defaults) if setting != part.setting]
        optional = [entry for entry in entries if entry not in needed]
    models = [_shorten_model_name(entry) + (" (optional)" if entry in optional else "") for entry in entries]
    return f"{sum(entry.size_gb for entry in entries):.2g} GB: {', '.join(models)}"


def _shorten_model_name(entry: Weights) -> str:
    """Return the short name of a model, such as "CLIP" for "OpenAI CLIP ViT-B/32 (CLIP score)"."""
    return entry.system.removeprefix("OpenAI ").split()[0].rstrip(",")


def describe_selection(catalog: Catalog, text: str) -> str:
    """Describe a metric, each metric of a group, or a column that is derived from other scores."""
    (name,) = find_metric_names([text], catalog)
    is_metric = name in catalog.metrics or f"metric {name}" in catalog.broken
    if not is_metric and (description := _describe_derived_column(name)):
        return description
    selected = [name] if name in catalog.metrics else catalog.choose_metrics([name])
    if name != TIME_TO_FAILURE.name or name in catalog.metrics:
        return "\n\n".join(describe_metric(catalog.metrics[metric]) for metric in selected)
    screen = detect_screen()
    settings = screen.fill(f"It is derived from {join_words(selected)}, and has no settings of its own.", "  ", "  ")
    card = format_card(load_cards()[name], screen)
    return "\n\n".join([f"{name}: {TIME_TO_FAILURE.definition}", *card, f"Settings:\n{settings}"])


def _describe_derived_column(text: str) -> str:
    """Return the definition and the origin of a column of reports or comparisons, or "" for any other name."""
    from bench.analysis.temporal.derived_scores import BREAK_METRICS, BREAKS, DYNAMIC_DEGREE_LONG
    from bench.analysis.temporal.paired_qualities import QUALITY_METRICS
    from bench.analysis.temporal.switch_scores import COLUMNS

    origins = {
        BREAKS: f"`compare` derives it from {join_words(BREAK_METRICS)}",
        DYNAMIC_DEGREE_LONG: "Reports derive it from dynamic_degree",
        **dict.fromkeys(QUALITY_METRICS, "`compare` derives it from exposure and stillness"),
        **{column.info: f"Reports derive it from {column.source} if a video's prompt changes" for column in COLUMNS},
    }
    name = find_name(text, list_metric_titles(origins), error=ConfigError)
    for info, origin in origins.items():
        if info.name == name:
            return f"{name}: {info.definition}\n\n{origin}. It cannot be scored by itself."
    return ""


def describe_metric(plugin: Plugin[MetricInfo]) -> str:
    """Return a metric's definition, its card if it is built in, and its settings with their defaults."""
    name = plugin.info.name
    card = format_card(load_cards()[name], detect_screen()) if plugin.is_built_in else []
    settings = _format_settings(plugin, resolve_settings(plugin.cls, {}, {}, f"metrics.{name}"))
    return "\n\n".join([f"{name}: {plugin.info.definition or plugin.info.title}", *card, f"Settings:\n{settings}"])


def describe_method(plugin: Plugin[MethodInfo], profile: Profile) -> str:
    """Return a method's summary, its settings with their values in a profile, and the functions to override.

    The class is not instantiated, so a constructor that loads weights does not run.
    """
    info, cls, screen = plugin.info, plugin.cls, detect_screen()
    paragraphs = read_introduction(cls).splitlines()
    for name, parent in list_parent_methods(cls).items():
        paragraphs += f"Subclass of {name}. {read_introduction(parent)}".splitlines()
    if info.note:
        paragraphs.append(f"Note: {info.note}.")
    introduction = [f"{info.name}: {info.title}", *(screen.fill(text, "  ", "    ") for text in paragraphs)]

    section = strip_description(find_section(plugin, profile))
    values = resolve_settings(cls, section, shared_settings(profile.run), f"methods.{info.name}")
    settings = [f"Settings in the profile {profile.name}:", _format_settings(plugin, values)]

    root = plugin.root  # The module of a plugin file has no name that a user could import.
    location = f"{cls.__name__} in {root.origin}" if root.code else f"{cls.__module__}.{cls.__name__}"
    functions = [f"A subclass of {location} may override:"]
    for signature, summary in read_public_functions(cls, omit=_list_unusable_functions(plugin)).items():
        functions += [f"  {signature}", screen.fill(summary, HANGING_INDENT, HANGING_INDENT)]
    return "\n\n".join("\n".join(filter(None, lines)) for lines in (introduction, settings, functions))


def _list_unusable_functions(plugin: Plugin[MethodInfo]) -> list[str]:
    """Return the functions that a method has but cannot use. A pipeline that needs frames generates no first chunk."""
    class_info = getattr(plugin.cls, "class_info", None)
    has_draw = isinstance(class_info, MethodClassInfo) and class_info.draws_start
    return ["draw"] if has_draw and plugin.info.continues_start else []


def _format_settings(plugin: Plugin[Any], settings: Settings) -> str:
    """Return each setting as the option that sets its value, followed by its description. Secrets are hidden."""
    screen = detect_screen()
    descriptions = read_setting_descriptions(plugin.cls)
    values = redact_settings(get_defaults(plugin.cls) | dict(settings))
    lines = []
    for field in dataclasses.fields(plugin.cls):
        if not field.init or field.name.startswith("_"):
            continue
        value = _format_toml(values[field.name])
        if not SHELL_SAFE_VALUE.fullmatch(value):
            value = quote_argument(value)
        option = f"--set {plugin.kind}.{plugin.info.name}.{field.name}={value}"
        description = descriptions.get(field.name, "")
        if " " in value:  # A line break inside the value would change it.
            lines += [f"  {option}", screen.fill(description, HANGING_INDENT, HANGING_INDENT)]
        else:
            lines.append(screen.fill(f"{option}  {description}", "  ", HANGING_INDENT))
    return "\n".join(filter(None, lines)) or "  none"


def _format_toml(value: object) -> str:
    """Format a setting's value as `--set` accepts it."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{_format_toml(key)} = {_format_toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(_format_toml, value)) + "]"
    return "None" if value is None else json.dumps(value, ensure_ascii=False, default=str)


def list_prompt_sets() -> Rows:
    """Return a header and one row per built-in prompt set."""
    rows: Rows = [("name", "prompts", "first")]
    for name in list_packaged_sets():
        prompt_set = load_prompts(name)
        rows.append((name, str(len(prompt_set.prompts)), prompt_set.prompts[0].text))
    return rows


def list_profiles() -> Rows:
    """Return a header and one row per built-in profile: a protocol's requirements, otherwise what `run` generates."""
    rows: Rows = [("name", "about", "length", "size", "fps", "prompts", "videos of each")]
    for name in packaged_profiles():
        profile = load_profile(name)
        protocol = get_protocol(profile)
        cells = _describe_generation(profile) if protocol is None else _describe_requirements(protocol.asked)
        rows.append((name, profile.about, *cells))
    return rows


def _describe_state(plugin: Plugin[MethodInfo], section: Settings, run: RunSettings) -> str:
    """Return a method's note if it has one, otherwise whether its weights are present. `doctor` checks more."""
    name = plugin.info.name
    if plugin.info.note:
        return plugin.info.note
    try:
        settings = resolve_settings(plugin.cls, strip_description(section), shared_settings(run), f"methods.{name}")
    except BenchError as error:
        return f"broken: {error}"
    return "weights missing" if describe_weight_problems(name, settings, run.weights_dir) else "ready"


def _describe_generation(profile: Profile) -> tuple[str, ...]:
    video = profile.video
    run = profile.run
    prompts = f"{run.num_prompts or 'all'} of {run.prompts}"
    size = f"{video.width}x{video.height}"
    return f"{video.num_frames} frames", size, f"{video.fps:g}", prompts, str(len(run.seeds))


def _describe_requirements(required: VideoRequirements) -> tuple[str, ...]:
    """Return the table cells for a protocol's requirements, with "unknown" where no source specifies a value."""
    length = UNKNOWN
    if required.frames:
        length = f"{join_words([str(frames) for frames in required.frames])} frames"
    elif required.seconds:
        length = f"{join_words([f'{seconds:g}' for seconds in required.seconds], 'or')} s"
    elif required.under_seconds:
        length = f"under {required.under_seconds:g} s"
    elif required.from_seconds:
        length = f"{required.from_seconds:g} s or more"
    size = "x".join(map(str, required.size)) or UNKNOWN
    prompts = " or ".join(dict.fromkeys(required.prompts.values())) or ("not published" if required.number else "any")
    number = f"{required.number}: " if required.number else ""
    return (
        length,
        size,
        f"{required.fps:g}" if required.fps else UNKNOWN,
        number + prompts,
        str(required.per_prompt or UNKNOWN),
    )


def _list_broken(catalog: Catalog, kind: str) -> list[tuple[str, str]]:
    """Return the name and the import error of each broken "method" or "metric"."""
    prefix = f"{kind} "
    return [(key.removeprefix(prefix), reason) for key, reason in catalog.broken.items() if key.startswith(prefix)]
