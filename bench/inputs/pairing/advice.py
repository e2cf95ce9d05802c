"""Explain why videos could not be paired with prompts, and suggest only remedies that were tried on these very files.

A remedy is a `--names` pattern, one glob per model, or leaving out a stray file. A manifest always remains.
"""

import glob
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from bench._system.console import abbreviate, escape_text, muted_messages, pluralize
from bench._system.portability import join_arguments, quote_argument
from bench.errors import ConfigError
from bench.inputs.file_names import tokenize_name
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing.ambiguity import (
    AmbiguityError,
    DoubtfulPairingError,
    MixedModelsError,
    contradicts_names,
    join_model_words,
    quote_prompt,
)
from bench.inputs.pairing.by_order import ORDER_PATTERNS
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
from bench.inputs.pairing.numbers import NON_PROMPT_LABELS, SAMPLE_LABELS
from bench.inputs.pairing.rules import pair_videos
from bench.inputs.pairing.types import PromptList, VideoNames
from metrics.decoding.source_checks import absolute_path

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
        if isinstance(error, DoubtfulPairingError):
            yield error.describe(error.problem, self._offer_readings(error, ()))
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
        if isinstance(error, DoubtfulPairingError):
            return Remedy(text) if (text := self._offer_readings(error, strays)) else None
        if isinstance(error, MixedModelsError):
            return self._split_by_pattern(error, strays) or self._split_by_globs(error, strays)
        is_whole_list = len(error.listing.texts) == self._num_prompts  # A pattern cannot select a category.
        if not is_whole_list or (find_restarting_job(error.videos.names) and not _is_padded(error)):
            return None
        return self._count_by_pattern(error, strays) or self._pair_in_order(error, strays)

    # -- prompts in numbers --------------------------------------------------------------------------------------------

    def _offer_readings(self, error: DoubtfulPairingError, strays: Collection[str]) -> str:
        """Return a clause with the pattern that states each reading, and a video by which to choose among them."""
        names = error.videos.names
        prompts_by_name = {name: [reading.texts[i] for reading in error.readings] for i, name in enumerate(names)}
        example = next((name for name in names if len(set(prompts_by_name[name])) > 1), names[-1])
        candidates = [
            pattern for rank in range(len(find_varying_numbers(names))) for pattern in list_number_patterns(names, rank)
        ]
        working = [pattern for pattern in (*candidates, *ORDER_PATTERNS) if self._try(error.videos.paths, pattern)]
        pattern_by_texts = {pair_videos(error.videos, error.listing, p).texts: p for p in reversed(working)}
        choices = {
            pattern_by_texts[reading.texts]: f"{escape_text(example)!r} has the prompt {quote_prompt(prompt)}"
            for reading, prompt in zip(error.readings, prompts_by_name[example], strict=True)
            if reading.texts in pattern_by_texts
        }
        options = ", or ".join(f"--names {quote_argument(pattern)} if {fact}" for pattern, fact in choices.items())
        offer = f"{self._describe_scope(list(choices), error, strays)}pass {options}" if choices else ""
        return "; or ".join(filter(None, (error.fix, offer)))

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
        if contradicts_names(texts, error.videos, error.listing):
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


def _group_by_words(error: MixedModelsError) -> dict[str, list[str]]:
    groups = defaultdict(list)
    for words, path in zip(error.words, error.videos.paths, strict=True):
        groups[words].append(path)
    return dict(sorted(groups.items()))


def check_strays(videos: VideoNames, prompt: str) -> None:
    """Raise ConfigError if a model's videos all get one prompt, and the names of all but a few contain it."""
    for strays in list_strays(videos, PromptList("", [prompt])):
        if strays.is_certain and len(videos.names) > 2:
            files = abbreviate([escape_text(videos.paths[index]) for index in strays.indices], 3)
            raise ConfigError(
                f"{escape_text(videos.folder)}: {strays.rule}, except for {files}. Move any scratch file out of the "
                f"folder, or pass --names {quote_argument('*')} if all files are videos of this prompt"
            )
