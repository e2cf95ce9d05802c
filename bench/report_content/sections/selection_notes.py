"""The notes on `--methods` that precede a report: on the time that many models take, and on omitted published rows."""

from collections.abc import Iterator

from bench._system.console import count_noun, join_words, pluralize
from bench._system.portability import quote_argument
from bench.analysis.records.sources import Sources
from bench.analysis.stats.significance import FLIPS_PER_TEST, MIN_FLIPS
from bench.report_content.sections.protocol_results.lookup import find_protocol
from bench.store.run_info import list_aliases, settings_of_runs


def list_selection_notes(sources: Sources, methods: str) -> Iterator[str]:
    """Yield the notes for the value of `--methods`, which has already been applied to `sources`."""
    num_models = len({record.method for record in sources.records if record.scores})
    num_pairs = num_models * (num_models - 1) // 2
    if FLIPS_PER_TEST * num_pairs > MIN_FLIPS:  # From 33 models on, each test also takes longer.
        yield (
            f"testing all {num_pairs:,} pairs of {num_models} models takes long. For a faster report, select fewer "
            "models with --methods."
        )
    protocol = find_protocol(sources) if methods and sources.omits_published else None
    names = [name for table in protocol.published for name in table.rows] if protocol else []
    if names:
        rows = count_noun(len(names), "published row")
        advice = _advise_on_published(sources, [*dict.fromkeys(names)], methods)
        yield f"--methods omits {rows} from protocol.tex and protocol.md. {advice}"


def _advise_on_published(sources: Sources, names: list[str], methods: str) -> str:
    """Say how to keep the published rows. `--methods` knows only those of the run's profile, and prefers its models."""
    stored = [record for _, record in sources.places.values()]
    taken = {*(title for _, title in sources.stored_titles), *list_aliases(sources.info)}
    taken |= {name for record in stored for name in (record.method, record.title)}
    hidden = [name for name in names if name in taken]
    is_in_profile = any(run.get("published") for run in settings_of_runs(sources.info))
    if not is_in_profile or hidden == names:
        return "To keep them, remove --methods."
    entries = [f'"{name}"' if "," in name else name for name in names if name not in hidden]
    advice = f"To keep them, name them too: `--methods {quote_argument(','.join([*entries, methods]))}`."
    if hidden:
        verb = pluralize(len(hidden), "is also the name of one", "are also the names")
        advice += f" {join_words(hidden)} {verb} of your models, so only a report without --methods has all rows."
    return advice
