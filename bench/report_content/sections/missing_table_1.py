"""Explain why a report lacks the Table 1 that the user asked for, and give the command that adds it."""

from collections.abc import Sequence

from bench._system.console import escape_text, join_words, pluralize
from bench._system.portability import chain_commands, join_arguments
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.records.selection import list_selected_names
from bench.analysis.records.sources import Sources
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.resolved_settings import metric_settings
from bench.report_content.sections.main_columns import calls_for_table_1, follows_table_1_protocol
from bench.store.bundles import LISTING_FILE
from bench.store.run_info import RunInfo
from bench.store.store import Store
from generators.paths import is_file
from metrics.cards import load_cards

PROFILE = "table1"


def explain_missing_table_1(sources: Sources, selection: str) -> str:
    """Return one sentence if the profile or `--metrics` asks for a Table 1 that these results cannot give, or ""."""
    titles = [(name, title) for name in TABLE_1 for title in (name, *load_cards()[name].aliases)]
    selected = list_selected_names(selection, titles)
    if not selected.issuperset(TABLE_1) and not follows_table_1_protocol(sources):
        return ""
    opening = "there is no Table 1, because"
    if sources.info.reference:
        return (
            f"{opening} these results compare the models with a reference: repeat their command with "
            f"`--profile {PROFILE}` and another `--out`, and without `--reference`"
        )
    missing = [name for name in TABLE_1 if not _is_scored(sources, name)]
    reasons = []
    if missing:
        reasons.append(f"{join_words(missing)} {pluralize(len(missing), 'has', 'have')} no scores")
    other_profiles = []
    if not calls_for_table_1(sources):
        other_profiles = [store for store in sources.stores if store.info().profile != PROFILE]
    if other_profiles:
        reasons.append(f"your own videos get it only with the profile {PROFILE}")
    if not reasons:
        return ""
    stores = sources.stores if missing else other_profiles
    commands = [_format_score_command(store, missing, changes_profile=store in other_profiles) for store in stores]
    place = " on the results folder behind each bundle" if any(map(_is_bundle, stores)) else ""
    return f"{opening} {', and '.join(reasons)}: run {escape_text(chain_commands(commands))}{place}, and report again"


def _is_scored(sources: Sources, metric: str) -> bool:
    scores = [record.scores[metric] for record in sources.records if metric in record.scores]
    return any(score.status == "ok" for score in scores)


def _is_bundle(store: Store) -> bool:
    return is_file(store.path / LISTING_FILE)


def _format_score_command(store: Store, missing: Sequence[str], *, changes_profile: bool) -> str:
    options = ["--metrics", ",".join(missing)]
    if changes_profile:
        options = ["--profile", PROFILE, "--metrics", ",".join(TABLE_1), *_list_own_settings(store.info())]
    folder = "FOLDER" if _is_bundle(store) else str(store)
    return f"python -m bench score {join_arguments([*options, '--out', folder])}"


def _list_own_settings(run: RunInfo) -> list[str]:
    """Return the options that keep a folder's settings under the profile, so that no video is scored again."""
    options = []
    device = run.settings.get("run", {}).get("device", "cpu")
    if device != "cpu":
        options += ["--device", str(device)]
    defaults = metric_settings(find_plugins(), load_profile(PROFILE))
    sections = {metric: section.settings for metric, section in (run.unused_sections or {}).items()}
    sections |= run.settings.get("metrics", {})
    for metric in TABLE_1:
        stored = sections.get(metric, {})
        for name, default in defaults[metric].items():
            if name != "device" and stored.get(name, default) != default:
                options += ["--set", f"metrics.{metric}.{name}={stored[name]}"]
    return options
