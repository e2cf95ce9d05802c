"""Explain why videos could not be paired with prompts, and suggest only remedies that were tried on these very files.

A remedy is a `--names` pattern, one glob per model, or leaving out a stray file. A manifest always remains.
"""

import glob
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message, muted_messages, pluralize
from bench._system.portability import get_stem, join_arguments, quote_argument
from bench.errors import ConfigError
from bench.inputs.file_names import find_prompts_in_names, tokenize_name
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing.ambiguity import (
    AmbiguityError,
    MixedModelsError,
    find_contradicting_name,
    join_model_words,
    quote_prompt,
)
from bench.inputs.pairing.by_list import pair_by_list
from bench.inputs.pairing.candidates import (
    Strays,
    find_restarting_job,
    find_varying_numbers,
    has_padding,
    list_globs,
    list_model_patterns,
    list_number_patterns,
    list_strays,
)
from bench.inputs.pairing.numbers import MODEL_LABELS, NON_PROMPT_LABELS, SAMPLE_LABELS
from bench.inputs.pairing.rules import pair_videos
from bench.inputs.pairing.types import IN_ORDER, Pairing, PromptList, VideoNames
from metrics.decoding.sources import absolute_path

Attempt = Callable[[Sequence[VideoEntry], str], list[VideoEntry]]
"""Pairs videos by a value of `--names`, which may be empty, exactly as the command would. Raises `ConfigError`."""

MAX_LEAVE_ONE_OUT = 64
"""The largest number of videos that are paired once without each of them. The time grows with its square."""

_LEGEND = {
    "{model}": "{model} makes each checkpoint or setting a model",
    "{n0}": "{n0} counts the prompts from 0",
    "{n}": "{n} counts the prompts from 1",
    "{_}": "{_} matches anything",
}


@dataclass(frozen=True)
class Remedy:
    """A way to score the videos, as an imperative clause. `skips_strays` is True if stray files may stay in place."""

    text: str
    skips_strays: bool = False


class Advisor:
    """Turns an `AmbiguityError` into an error with advice.

    Args:
        videos: The videos of all models in the command, because `--names` applies to all of them.
        num_prompts: The length of the whole prompt list.
        attempt: The function that tries a remedy.
    """

    def __init__(self, videos: Sequence[VideoEntry], num_prompts: int, attempt: Attempt) -> None:
        self._videos = {str(absolute_path(video.path)): video for video in videos}
        self._num_prompts = num_prompts
        self._attempt = attempt

    def explain(self, error: AmbiguityError) -> ConfigError:
        """Return the error to show to the user."""
        with muted_messages():
            return ConfigError(next(filter(None, self._list_explanations(error))))

    def _list_explanations(self, error: AmbiguityError) -> Iterator[str]:
        """Yield messages, starting with the likeliest cause. A message is empty if its trial fails."""
        candidates = list(list_strays(error.videos, error.listing))
        yield from (self._explain_strays(error, strays) for strays in candidates if strays.is_certain)
        if remedy := self._find_remedy(error, ()):
            yield error.describe(_describe_problem(error) if _is_padded(error) else error.problem, remedy.text)
        yield from (self._explain_strays(error, strays) for strays in candidates if not strays.is_certain)
        if single := self._find_single_stray(error):
            yield self._explain_strays(error, single)
        yield error.describe(_describe_problem(error))

    def _explain_strays(self, error: AmbiguityError, strays: Strays) -> str:
        """Return a message that names stray files, or "" if nothing shows that they are a cause of the error."""
        paths = [error.videos.paths[index] for index in strays.indices]
        others = [path for path in error.videos.paths if path not in paths]
        files = abbreviate([escape_text(self._videos[path].path) for path in paths], 3)
        them = pluralize(len(paths), "it", "them")
        finding = f"{strays.rule}, except for {files}"
        move = f"move {them} out of the folder"
        try:
            self._attempt([self._videos[path] for path in others], "")
        except AmbiguityError as next_error:
            remedy = self._find_remedy(next_error, paths)
            if not (remedy or strays.is_certain or find_restarting_job(next_error.videos.names)):
                return ""
            problem = f"{finding}. Without {them}, {_describe_problem(next_error)}"
            if remedy is None:
                return next_error.describe(problem)
            return next_error.describe(problem, remedy.text if remedy.skips_strays else f"{move}, and {remedy.text}")
        except ConfigError:
            return ""
        if selection := self._find_glob(others, ()):
            move += f", or pass {quote_argument(selection)} in place of the folder"
        return error.describe(f"{finding}. Without {them}, all videos can be paired", move, example=strays.indices[0])

    def _find_single_stray(self, error: AmbiguityError) -> Strays | None:
        """Return the only file without which the other videos cover the list, by leaving out each file in turn."""
        paths = error.videos.paths
        prompts = set(error.listing.texts)
        if not len(prompts) < len(paths) <= MAX_LEAVE_ONE_OUT:
            return None
        indices = []
        for index in range(len(paths)):
            paired = self._try([*paths[:index], *paths[index + 1 :]], "")
            if len({(video.prompt, video.texts) for video in paired}) == len(prompts):
                indices.append(index)
        if len(indices) != 1:
            return None
        return Strays(tuple(indices), "one rule fits all file names", is_certain=True)

    def _find_remedy(self, error: AmbiguityError, strays: Collection[str]) -> Remedy | None:
        if isinstance(error, MixedModelsError):
            return self._split_by_pattern(error, strays) or self._split_by_globs(error, strays)
        is_whole_list = len(error.listing.texts) == self._num_prompts  # A pattern cannot select a category.
        if not is_whole_list or (find_restarting_job(error.videos.names) and not _is_padded(error)):
            return None
        return self._count_by_pattern(error, strays) or self._pair_in_order(error, strays)

    # -- prompts in numbers --------------------------------------------------------------------------------------------

    def _count_by_pattern(self, error: AmbiguityError, strays: Collection[str]) -> Remedy | None:
        patterns = self._find_number_patterns(error)
        if not patterns:
            return None
        options = [f"--names {quote_argument(pattern)}" for pattern in patterns]
        choice = options[0] if len(options) == 1 else f"{options[0]} if video 0 is missing and {options[1]} otherwise"
        legend = ", ".join(text for placeholder, text in _LEGEND.items() if placeholder in "".join(patterns))
        scope = self._describe_scope(patterns, error, strays)
        return Remedy(f"{scope}describe the file names with {choice}, where {legend}")

    def _find_number_patterns(self, error: AmbiguityError) -> list[str]:
        """Return the sensible patterns for the likeliest number that has any. A seed may precede the prompt's index."""
        names = error.videos.names
        for rank in range(len(find_varying_numbers(names))):
            patterns = [pattern for pattern in list_number_patterns(names, rank) if self._is_sensible(pattern, error)]
            if patterns:
                return patterns
        return []

    def _pair_in_order(self, error: AmbiguityError, strays: Collection[str]) -> Remedy | None:
        """Suggest the list's order for names that differ in one counter. Other names do not show an order."""
        numbers = find_varying_numbers(error.videos.names)
        if len(numbers) != 1 or numbers[0].label in NON_PROMPT_LABELS or not self._is_sensible("*", error):
            return None
        first = min(pair_videos(error.videos, error.listing, "*").texts, key=error.listing.texts.index)
        return Remedy(
            f"{self._describe_scope(['*'], error, strays)}pair them in list order with --names {quote_argument('*')}, "
            f"which gives the lowest number the prompt {quote_prompt(first)}"
        )

    def _is_sensible(self, pattern: str, error: AmbiguityError) -> bool:
        """Return whether a pattern pairs the videos of an error, and nothing speaks against the result."""
        paired = self._try(error.videos.paths, pattern)
        if not paired or (_has_unexplained_repeats(paired) and not _is_padded(error)):
            return False
        texts = pair_videos(error.videos, error.listing, pattern).texts
        if _contradicts_names(texts, error.videos, error.listing):
            return False
        labels = {number.label for number in find_varying_numbers(error.videos.names)}
        assumes_seeds = "{seed}" in pattern and not labels & SAMPLE_LABELS and not _is_padded(error)
        if assumes_seeds and set(texts) != set(error.listing.texts):
            return False  # `0_0` to `2_1` may also be six prompts in batches, so the samples must cover the whole list.
        num_models = len({video.model_in_name for video in paired})
        return num_models == 1 or len(set(texts)) < len(texts)  # Models without a common prompt cannot be compared.

    def _describe_scope(self, patterns: Sequence[str], error: AmbiguityError, strays: Collection[str]) -> str:
        """Return "" if the patterns also suit the command's other videos, and otherwise the start of a clause."""
        own = set(error.videos.paths)
        others = [path for path in self._videos if path not in own and path not in strays]
        if not others:
            return ""
        inferred = {video.path: video.prompt for video in self._try(others, "")}
        for pattern in patterns:
            paired = self._try(others, pattern)
            changes_prompts = any(inferred.get(video.path, video.prompt) != video.prompt for video in paired)
            if not paired or changes_prompts or (_has_unexplained_repeats(paired) and not _is_padded(error)):
                return "score these videos in a separate command, and "
        return ""

    # -- several models in one folder ----------------------------------------------------------------------------------

    def _split_by_pattern(self, error: MixedModelsError, strays: Collection[str]) -> Remedy | None:
        """Suggest a pattern that gives exactly the models that the names suggest, and the prompts they have alone."""
        expected = {
            (video.path, video.prompt, words)
            for words, paths in _group_by_words(error).items()
            for video in self._try(paths, "")
        }
        for pattern in list_model_patterns(error.videos.names):
            paired = self._try(error.videos.paths, pattern)
            found = {
                (video.path, video.prompt, join_model_words(tokenize_name(video.model_in_name))) for video in paired
            }
            models = sorted({escape_text(video.model_in_name) for video in paired})
            if paired and found == expected and len(models) == len(set(error.words)):
                return Remedy(
                    f"{self._describe_scope([pattern], error, strays)}pass --names {quote_argument(pattern)}, which "
                    f"gives the models {abbreviate(models)}"
                )
        return None

    def _split_by_globs(self, error: MixedModelsError, strays: Collection[str]) -> Remedy | None:
        """Suggest one command per model. Their results meet in one folder."""
        groups = _group_by_words(error)
        if not all(self._try(paths, "") for paths in groups.values()):
            return None
        prompts = ["--prompts", error.listing.label] if Path(error.listing.label).is_file() else []
        for tolerated in ((), strays):
            globs = {words: self._find_glob(paths, tolerated) for words, paths in groups.items()}
            if all(globs.values()):
                commands = []
                for words, selection in globs.items():
                    method = "_".join([error.videos.folder, *words.split()])
                    arguments = join_arguments([selection, "--method", method, *prompts])
                    commands.append(f"\n  python -m bench score {escape_text(arguments)}")
                text = f"score one model at a time, adding your other options:{''.join(commands)}\n"
                return Remedy(text, skips_strays=not tolerated)
        return None

    def _find_glob(self, paths: Sequence[str], tolerated: Collection[str]) -> str:
        """Return a glob that matches these files and at most the tolerated ones, or "" if there is none."""
        files = [Path(self._videos[path].path) for path in paths]
        for pattern in list_globs([file.name for file in files]):
            matches = glob.glob(str(Path(glob.escape(str(files[0].parent)), pattern)))  # noqa: PTH207
            if {str(absolute_path(match)) for match in matches} - set(tolerated) == set(paths):
                return str(files[0].parent / pattern)
        return ""

    def _try(self, paths: Sequence[str], pattern: str) -> list[VideoEntry]:
        """Return these videos as a pattern pairs them, or an empty list if it fails or cannot be printed."""
        if not pattern.isprintable():
            return []
        try:
            return self._attempt([self._videos[path] for path in paths], pattern)
        except ConfigError:
            return []


def _is_padded(error: AmbiguityError) -> bool:
    return has_padding(error.videos.names, len(error.listing.texts))


def _describe_problem(error: AmbiguityError) -> str:
    job = find_restarting_job(error.videos.names)
    if _is_padded(error):
        return f"the numbers cover the list, but some repeat on another {job}, as when a sampler pads the list"
    if job:
        return (
            f"{error.problem}. The numbering restarts for each {job}, so no pattern can tell which prompts each {job} "
            "received"
        )
    return error.problem


def _has_unexplained_repeats(videos: Sequence[VideoEntry]) -> bool:
    """Return whether two videos of a model have the same prompt, and no seeds tell them apart."""
    samples = {(video.model_folder, video.model_in_name, video.prompt, video.texts, video.seed) for video in videos}
    return len(samples) < len(videos)


def _contradicts_names(texts: Sequence[str], videos: VideoNames, listing: PromptList) -> bool:
    """Return whether a video's name, or its line in the list, has another prompt than `texts` gives it."""
    if find_contradicting_name(videos, listing, texts) is not None:
        return True
    named = find_prompts_in_names(videos.names, listing.texts)
    if any(prompts and text not in prompts for text, prompts in zip(texts, named, strict=True)):
        return True
    listed = pair_by_list(videos, listing)["own"]
    return any(other not in ("", text) for pairing in listed for text, other in zip(texts, pairing.texts, strict=True))


def _group_by_words(error: MixedModelsError) -> dict[str, list[str]]:
    groups = defaultdict(list)
    for words, path in zip(error.words, error.videos.paths, strict=True):
        groups[words].append(path)
    return dict(sorted(groups.items()))


def warn_of_strays(videos: Sequence[VideoEntry], prompt: str) -> None:
    """Warn if all videos get one prompt, and the names of all but a few contain it."""
    names = VideoNames("", tuple(get_stem(video.path) for video in videos))
    for strays in list_strays(names, PromptList("", [prompt])):
        if strays.is_certain:
            files = abbreviate([escape_text(videos[index].path) for index in strays.indices], 3)
            log_message(
                f"warning: the other file names contain the prompt, but not {files}. Every file is scored as a video "
                "of this prompt, so move any scratch file out of the folder"
            )


def warn_of_doubtful_numbers(pairings: Sequence[tuple[VideoNames, Pairing]], listing: PromptList) -> None:
    """Say how the numbers in the names were read, if they fit another pairing too, have gaps or may be epochs."""
    folders_by_doubt = defaultdict(list)
    for videos, pairing in pairings:
        if doubt := _describe_doubt(videos, pairing, listing):
            folders_by_doubt[doubt].append(videos.folder)
    for doubt, folders in folders_by_doubt.items():
        log_message(escape_text(f"warning: {abbreviate(folders)}: {doubt}"))


def _describe_doubt(videos: VideoNames, pairing: Pairing, listing: PromptList) -> str:
    number, rival = pairing.number, pairing.rival
    remedy = "list the videos with their prompts in a --manifest"
    labels = {varying.label for varying in find_varying_numbers(videos.names)}
    is_ordered_by_epoch = pairing.rule == IN_ORDER and not labels.isdisjoint(MODEL_LABELS)
    if is_ordered_by_epoch or (number is not None and number.names_model):
        return f"the number in {videos.names[0]!r} decides its prompt. If it is an epoch or a step, {remedy}"
    in_order = f"pass --names {quote_argument('*')} with a list that has one line per video, in the files' order"
    if pairing.skipped_number is not None:
        return (
            f"the file numbers have a gap at {pairing.skipped_number}, and the prompts are assigned in file order. "
            f"That is wrong if a video was generated again later. To state the order, {in_order}; or {remedy}"
        )
    if number is None or rival is None:
        return ""
    if rival.number is None:  # The same number counts the videos in another order.
        if _contradicts_names(rival.texts, videos, listing):
            return ""
        return (
            "the file numbers fit two orders of the prompts. They are read as each prompt's videos in a row (A A B B), "
            f"not as repeats of the whole list (A B A B). To state the order, {in_order}; or {remedy}"
        )
    for rank in range(len(find_varying_numbers(videos.names))):
        for pattern in list_number_patterns(videos.names, rank):
            with suppress(ConfigError):  # The pattern counts from the wrong start, or with the wrong number.
                if pair_videos(videos, listing, pattern).texts == rival.texts:
                    remedy = f"pass --names {quote_argument(pattern)}"
    example = max(range(len(videos.names)), key=lambda index: pairing.texts[index] != rival.texts[index])
    order = "first" if number.position < rival.number.position else "second"
    return (
        f"two numbers in the file names fit the prompt list. The {order} is taken as the prompt's number, such as "
        f"{number.values[example]} in {videos.names[example]!r}. To use the other one, {remedy}"
    )
