"""Apply `report --prompts`, which limits every row to some prompts, and say when it would help."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import fields, replace

from bench._system.console import count_noun, escape_text, join_words, log_message, pluralize
from bench._system.portability import join_arguments
from bench.analysis.exclusion_rules.coverage import find_shared_prompts
from bench.analysis.exclusions import Cause, Level, find_excluded
from bench.analysis.inline_code import without_backticks
from bench.analysis.loader import LoadedResults
from bench.analysis.ranking.rows import TableRow, find_block
from bench.analysis.records.sources import Sources
from bench.config.prompt import Prompt, normalize_prompt
from bench.errors import ConfigError
from bench.inputs.file_names import tokenize_name
from bench.inputs.prompt_lists import ListedPrompt, read_prompts
from bench.inputs.result_files.imports import ImportedResults
from bench.report_content.sections.report_options import SHARED_PROMPTS, ReportOptions
from bench.report_content.sentences.phrases import format_model_list
from bench.store.cell_names import get_key, get_method
from bench.store.records import Record

REPEATED_OPTIONS = {"imports": "--import", "plugins": "--plugin", "questions": "--question", "filmstrip": "--filmstrip"}
"""The fields of `ReportOptions` whose option is given once per value."""


def select_prompts(loaded: LoadedResults, selection: str | Sequence[str]) -> LoadedResults:
    """Return the results on the prompts of a list, or on `SHARED_PROMPTS`. They are unchanged without a selection.

    Raises:
        ConfigError: The list cannot be read, or no video is left.
    """
    if not selection:
        return loaded
    if isinstance(selection, str) and (selection.isdecimal() or selection == "all"):
        raise ConfigError(
            f"--prompts {selection}: `report` selects prompts by their text, not by a count. Write them into a file, "
            "one per line, and pass it, as in --prompts prompts.txt. Without the option, it shows all prompts"
        )
    sources = loaded.stored
    keys = _find_shared(loaded) if selection == SHARED_PROMPTS else _find_listed(sources.records, selection)
    records = tuple(record for record in sources.records if record.prompt_key in keys)
    all_keys = {record.prompt_key for record in sources.records}
    log_message(f"note: --prompts keeps {len(keys)} of {count_noun(len(all_keys), 'prompt')}.")
    titles = {record.method: without_backticks(record.title) for record in sources.records}
    if lacking := [title for method, title in titles.items() if all(own.method != method for own in records)]:
        log_message(f"note: no video of {escape_text(join_words(lacking))} has one of these prompts.")
    imported = sources.imported
    if imported is not None and (keys != all_keys or selection != SHARED_PROMPTS):
        imported = _drop_stated_means(imported, records)
    return _keep_videos(loaded, records, imported)


def keep_prompts(loaded: LoadedResults, keys: Collection[str]) -> LoadedResults:
    """Return the results on the prompts with some keys, like `select_prompts` with their list."""
    sources = loaded.stored
    records = [record for record in sources.records if record.prompt_key in keys]
    return _keep_videos(loaded, records, sources.imported and _drop_stated_means(sources.imported, records))


def select_trial(loaded: LoadedResults, prompt_ids: Collection[str]) -> LoadedResults:
    """Return a joined table on the prompts of a trial. It is unchanged if they are empty, or leave out no video."""
    if not prompt_ids:
        return loaded
    sources = loaded.stored
    records = [record for record in sources.records if record.prompt.id in prompt_ids]
    if len(records) in (0, len(sources.records)):
        return loaded
    return _keep_videos(loaded, records, sources.imported and _drop_stated_means(sources.imported, records))


def _keep_videos(loaded: LoadedResults, records: Sequence[Record], imported: ImportedResults | None) -> LoadedResults:
    sources = loaded.stored
    selected = sources.with_videos({*(record.key for record in records), *_list_pending_keys(sources, records)})
    info = replace(selected.info, seeds=tuple(sorted({record.seed for record in records})))
    return replace(loaded, stored=replace(selected, info=info, imported=imported))


def _find_shared(loaded: LoadedResults) -> set[str]:
    """Return the prompts that all models have, apart from the models that are not compared anyway."""
    infos = loaded.stored.info.method_infos
    uncompared = find_excluded(loaded.exclusions, Level.NOT_COMPARED)
    models = [record for record in loaded.stored.records if find_block(infos.get(record.method)) == "systems"]
    compared = [record for record in models if record.method not in uncompared]
    has_rivals = len({record.method for record in compared}) > 1
    if keys := find_shared_prompts(compared if has_rivals else models):
        return keys
    raise ConfigError(
        f"--prompts {SHARED_PROMPTS}: no prompt has a video of every model. Select fewer models with --methods"
    )


def match_prompt_list(records: Sequence[Record], source: str | Sequence[str]) -> list[tuple[ListedPrompt, set[str]]]:
    """Return each entry of a list with the keys of its prompts. Case and punctuation count only in an exact match."""
    keys_by_text: dict[object, set[str]] = {}
    for prompt, key in {(record.prompt, record.prompt_key) for record in records}:
        for text in _list_spellings(prompt):
            keys_by_text.setdefault(text, set()).add(key)
            keys_by_text.setdefault(tokenize_name(text) or text, set()).add(
                key
            )  # A file name may lack some characters.

    matches = []
    for entry in read_prompts(source):
        text = _spell_entry(entry)
        matches.append((entry, keys_by_text.get(text) or keys_by_text.get(tokenize_name(text), set())))
    return matches


def _spell_entry(entry: ListedPrompt) -> str:
    return normalize_prompt(entry.score_prompt or " | ".join(segment.text for segment in entry.texts))


def _find_listed(records: Sequence[Record], source: str | Sequence[str]) -> set[str]:
    """Return the keys of the prompts in a list."""
    matches = match_prompt_list(records, source)
    keys = {key for _, found in matches for key in found}
    unmatched = {_spell_entry(entry) for entry, found in matches if not found}
    option = f"--prompts {escape_text(source)}" if isinstance(source, str) else "prompts"
    if not keys:
        example = next((record.prompt.text for record in records if record.prompt.text), "")
        known = f"One of their prompts is {example!r}" if example else "Their prompts are not known"
        raise ConfigError(f"{option}: no video has a prompt of this list. {known}. Pass that list, or {SHARED_PROMPTS}")
    if unmatched:
        subject = count_noun(len(unmatched), "prompt has", "prompts have")
        log_message(f"warning: {option}: {subject} no video, such as {min(unmatched)!r}.")
    return keys


def _list_spellings(prompt: Prompt) -> list[str]:
    return [normalize_prompt(text) for text in (" | ".join(prompt.texts), prompt.score_prompt) if text]


def _list_pending_keys(sources: Sources, selected: Sequence[Record]) -> list[str]:
    """Return as many of each model's pending videos as it lacks of the selected ones. A key reveals no prompt."""
    stored = {record.key for record in sources.records}
    counts = Counter(record.method for record in selected)
    keys = []
    for method in counts:
        pending = [get_key(cell) for cell in sources.info.cells if get_method(cell) == method]
        keys += [key for key in pending if key not in stored][: max(counts.values()) - counts[method]]
    return keys


def _drop_stated_means(imported: ImportedResults, selected: Sequence[Record]) -> ImportedResults:
    """Drop the means that cover other videos too. A table then averages the imported scores of the selected videos."""
    keys = {record.key for record in selected}
    is_complete: dict[tuple[str, str], bool] = {}
    for (method, dimension, _), videos in imported.videos.items():
        is_selected = bool(videos) and videos.keys() <= keys
        is_complete[method, dimension] = is_selected and is_complete.get((method, dimension), True)
    means = {
        method: {dimension: mean for dimension, mean in own.items() if is_complete.get((method, dimension))}
        for method, own in imported.means.items()
    }
    with_videos = {key[:2] for key, videos in imported.videos.items() if videos}
    if any((method, dimension) not in with_videos for method, own in imported.means.items() for dimension in own):
        log_message("warning: --prompts leaves out the imported means whose files have no scores of single videos.")
    return replace(imported, means=means)


def advise_on_shared_prompts(
    rows: Sequence[TableRow], arguments: Sequence[str], options: ReportOptions | None = None
) -> str:
    """Return a sentence with the command that ranks the unfinished rows, or "" if there are none.

    Args:
        rows: The rows of the table.
        arguments: The arguments of `report` that name its inputs and its output folder.
        options: Its other options, which the command repeats.
    """
    unfinished = [row.title for row in rows if row.is_excluded_for(Cause.UNFINISHED, Cause.UNFINISHED_METRIC)]
    options = options or ReportOptions()
    if not unfinished or options.prompts == SHARED_PROMPTS:
        return ""
    words = ["python", "-m", "bench", "report", *arguments, *_format_options(replace(options, prompts=SHARED_PROMPTS))]
    subject = f"{without_backticks(format_model_list(unfinished))} {pluralize(len(unfinished), 'lacks', 'lack')}"
    command = join_arguments(words)
    return escape_text(f"{subject} some prompts. To compare all models on the prompts that they share: `{command}`")


def _format_options(options: ReportOptions) -> list[str]:
    """Return the command-line words for the options that differ from their defaults."""
    words = []
    for field in fields(options):
        value, option = getattr(options, field.name), f"--{field.name.replace('_', '-')}"
        if not value or field.name == "shorter_lengths":
            continue
        if field.name in REPEATED_OPTIONS:
            words += [word for item in value for word in (REPEATED_OPTIONS[field.name], item)]
        elif field.name in ("frames", "seconds"):
            words += [option, ",".join(f"{length:g}" for length in (*(options.shorter_lengths or ()), value))]
        elif field.name == "pairs":
            words += [word for pair in value for word in ("--pair", *pair)]
        elif field.name == "filmstrip_at":
            words += [option, ",".join(f"{time:g}" for time in value)]
        else:
            words += [option] if value is True else [option, str(value)]
    return words
