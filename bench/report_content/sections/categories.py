"""Build a report for each value of a tag, for `report --by`. Each has the numbers of `--prompts` with its prompts."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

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
from bench.report_content.sections.prompt_filter import keep_prompts, match_prompt_list
from bench.report_content.sections.report import Categories, Category, Report
from bench.report_content.sections.report_options import SHARED_PROMPTS, ReportOptions, select_frames
from bench.report_content.sections.result_file_lengths import SourcesByLength, build_length_blocks
from bench.store.records import Record
from metrics.decoding.natural_order import natural_order

MAX_LISTED_TAGS = 20


def build_categories(loaded: LoadedResults, options: ReportOptions) -> Categories | None:
    """Return the blocks of `--by`, or None without that option. `loaded` has the whole videos.

    Raises:
        ConfigError: No prompt has the tag.
    """

    def build_block(keys: Collection[str]) -> Report:
        selected = keep_prompts(loaded, keys)
        report = build_table_report(select_frames(selected, options), options)
        return add_shorter_lengths(report, selected, options)

    advice = (
        f"Add a column `{TAGS_COLUMN}` with values such as subject:animal to the prompt list or the manifest, and "
        "repeat the `run` or `score` command, which computes nothing again"
    )
    return _build_blocks(loaded.stored.records, options, build_block, advice)


def build_result_file_categories(by_length: SourcesByLength, options: ReportOptions) -> Categories | None:
    """Like `build_categories`, for result files without videos. Only the list of `--prompts` can give them tags."""

    def build_block(keys: Collection[str]) -> Report:
        selected = {
            length: keep_prompts(LoadedResults(sources), keys).stored
            for length, sources in by_length.items()
            if any(record.prompt_key in keys for record in sources.records)
        }
        return build_length_blocks(selected, options)

    advice = (
        f"Result files have no tags, so pass --prompts with a table that has the columns `prompt` and `{TAGS_COLUMN}`, "
        "with values such as subject:animal"
    )
    records = [record for sources in by_length.values() for record in sources.records]
    return _build_blocks(records, options, build_block, advice)


def _build_blocks(
    records: Sequence[Record], options: ReportOptions, build_block: Callable[[Collection[str]], Report], advice: str
) -> Categories | None:
    """Call `build_block` with the prompts of each value of the tag. `advice` says how to add missing tags."""
    if not options.by:
        return None
    tag, keys_by_value = _group_prompts(records, options, advice)
    blocks = []
    for value in natural_order(list(keys_by_value)).names:
        with muted_messages():  # The main table has logged the same notes.
            blocks.append(Category(value, len(keys_by_value[value]), build_block(keys_by_value[value])))

    tagged = set().union(*keys_by_value.values())
    num_prompts = len({record.prompt_key for record in records})
    if num_untagged := num_prompts - len(tagged):
        subject = f"{num_untagged} of {count_noun(num_prompts, 'prompt')} {pluralize(num_untagged, 'is', 'are')}"
        log_message(f"note: {subject} in no block of --by, for lack of the tag {escape_text(tag)}.")
    return Categories(tag, tuple(blocks), num_untagged, has_overlap=len(tagged) < sum(map(len, keys_by_value.values())))


def _group_prompts(records: Sequence[Record], options: ReportOptions, advice: str) -> tuple[str, dict[str, set[str]]]:
    """Return the tag of `--by` as the prompts spell it, and the keys of the prompts with each of its values.

    The list of `--prompts` is used only if no video has that tag.
    """
    wanted = _normalize(options.by).removesuffix(":").casefold()
    tags = [(record.prompt_key, *tag) for record in records for tag in _list_tags(record)]
    if options.prompts not in ("", SHARED_PROMPTS) and all(name.casefold() != wanted for _, name, _ in tags):
        with muted_messages():  # Selecting the prompts has read the same list.
            entries = match_prompt_list(records, options.prompts)
        tags += [(key, *tag) for entry, keys in entries for tag in _parse_tags(entry.tags) for key in keys]

    spellings: dict[str, str] = {}
    keys_by_value: dict[str, set[str]] = {}
    for key, name, value in tags:
        spellings.setdefault(name.casefold(), name)
        if name.casefold() == wanted:
            keys_by_value.setdefault(value, set()).add(key)
    if keys_by_value:
        return spellings[wanted], keys_by_value
    if spellings:
        advice = f"Available: {abbreviate(sorted(spellings.values()), MAX_LISTED_TAGS)}"
    raise ConfigError(escape_text(f"--by {options.by}: no prompt has this tag. {advice}"))


def _list_tags(record: Record) -> Iterator[tuple[str, str]]:
    """Yield the name and the value of each tag of a video, from its manifest and from its prompt."""
    yield from _split_names(split_tags(record.extra.get(TAGS_COLUMN, "")))
    yield from _parse_tags(record.prompt.tags)


def _parse_tags(tags: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield the name and the value of each tag of a prompt. One of `tags` may be a whole cell."""
    for text in tags:
        yield from _split_names(split_tags(text) if text.count(":") != 1 else [text])


def _split_names(tags: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield the name and the value of each tag. A tag without a colon has the name `TAGS_COLUMN`."""
    for tag in tags:
        name, value = map(_normalize, tag.split(":", 1) if ":" in tag else (TAGS_COLUMN, tag))
        if name and value:
            yield name, value


def _normalize(text: str) -> str:
    return normalize_nfc(to_one_line(text)).strip()
