"""Build a report for each value of a tag, for `report --by`. Each has the numbers of `--prompts` with its prompts."""

from collections.abc import Iterator, Sequence

from bench._system.console import (
    abbreviate,
    count_noun,
    escape_text,
    log_message,
    muted_messages,
    normalize_nfc,
    pluralize,
    to_one_line,
)
from bench.analysis.loader import LoadedResults
from bench.errors import ConfigError
from bench.inputs.tags import TAGS_COLUMN, split_tags
from bench.report_content.sections.build import build_table_report
from bench.report_content.sections.lengths import add_shorter_lengths
from bench.report_content.sections.prompt_filter import keep_prompts
from bench.report_content.sections.report import Categories, Category
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.store.records import Record
from metrics.decoding.natural_order import natural_order

MAX_LISTED_TAGS = 20


def build_categories(loaded: LoadedResults, options: ReportOptions) -> Categories | None:
    """Return the blocks of `--by`, or None without that option. `loaded` has the whole videos.

    Raises:
        ConfigError: No prompt has the tag.
    """
    if not options.by:
        return None
    records = loaded.stored.records
    tag, keys_by_value = _group_prompts(records, options.by)
    blocks = []
    for value in natural_order(list(keys_by_value)).names:
        with muted_messages():  # The main table has logged the same notes.
            selected = keep_prompts(loaded, keys_by_value[value])
            report = build_table_report(select_frames(selected, options), options)
            report = add_shorter_lengths(report, selected, options)
        blocks.append(Category(value, len(keys_by_value[value]), report))

    tagged = set().union(*keys_by_value.values())
    num_prompts = len({record.prompt_key for record in records})
    if num_untagged := num_prompts - len(tagged):
        subject = f"{num_untagged} of {count_noun(num_prompts, 'prompt')} {pluralize(num_untagged, 'is', 'are')}"
        log_message(f"note: {subject} in no block of --by, for lack of the tag {escape_text(tag)}.")
    return Categories(tag, tuple(blocks), num_untagged, has_overlap=len(tagged) < sum(map(len, keys_by_value.values())))


def _group_prompts(records: Sequence[Record], name: str) -> tuple[str, dict[str, set[str]]]:
    """Return a tag as the prompts spell it, and the keys of the prompts with each of its values."""
    spellings: dict[str, str] = {}
    keys_by_value: dict[str, set[str]] = {}
    wanted = _normalize(name).removesuffix(":").casefold()
    for record in records:
        for tag, value in _list_tags(record):
            spellings.setdefault(tag.casefold(), tag)
            if tag.casefold() == wanted:
                keys_by_value.setdefault(value, set()).add(record.prompt_key)
    if keys_by_value:
        return spellings[wanted], keys_by_value
    if spellings:
        advice = f"Available: {abbreviate(sorted(spellings.values()), MAX_LISTED_TAGS)}"
    else:
        advice = (
            f"Add a column `{TAGS_COLUMN}` with values such as subject:animal to the prompt list or the manifest, and "
            "repeat the `run` or `score` command, which computes nothing again"
        )
    raise ConfigError(escape_text(f"--by {name}: no prompt has this tag. {advice}"))


def _list_tags(record: Record) -> Iterator[tuple[str, str]]:
    """Yield the name and the value of each tag of a video. A tag without a colon has the name `TAGS_COLUMN`."""
    tags = split_tags(record.extra.get(TAGS_COLUMN, ""))  # A manifest's column
    for stored in record.prompt.tags:  # It may be a whole cell.
        tags += split_tags(stored) if stored.count(":") != 1 else [stored]
    for tag in tags:
        name, value = map(_normalize, tag.split(":", 1) if ":" in tag else (TAGS_COLUMN, tag))
        if name and value:
            yield name, value


def _normalize(text: str) -> str:
    return normalize_nfc(to_one_line(text)).strip()
