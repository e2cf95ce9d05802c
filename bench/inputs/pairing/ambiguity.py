"""Reject pairings that the file names contradict, with an error that keeps the names for `advice`."""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import PurePath

from bench._system.console import escape_text
from bench.errors import ConfigError
from bench.inputs.file_names import extract_keywords, find_prompts_in_names, split_around_prompt
from bench.inputs.folders import check_video_path
from bench.inputs.pairing.by_list import pair_by_list
from bench.inputs.pairing.numbers import GENERIC_WORDS, SMALL_SET_SIZE
from bench.inputs.pairing.types import BY_LIST, Pairing, PromptList, VideoNames

MAX_QUOTED_LENGTH = 40
"""Maximum number of characters of a prompt in a message."""


class AmbiguityError(ConfigError):
    """The names of a model's videos do not determine their prompts. `advice` adds remedies that fit these names.

    Attributes:
        videos: The videos.
        listing: The prompts.
        problem: A clause that says what is unclear.
        hint: A sentence about a likelier cause, which precedes the message; empty if there is none.
    """

    def __init__(self, videos: VideoNames, listing: PromptList, problem: str) -> None:
        super().__init__(videos, listing, problem)
        self.videos = videos
        self.listing = listing
        self.problem = problem
        self.hint = ""

    def __str__(self) -> str:
        return self.describe(self.problem)

    def describe(self, problem: str, remedy: str = "", example: int = 0) -> str:
        """Return a message with a problem, an optional remedy, and the remedies that always work.

        Args:
            problem: A clause that replaces `self.problem`.
            remedy: An imperative clause. It ends with a line break if it lists commands.
            example: The index of the video that serves as an example.
        """
        alternatives = f"{self._describe_alternative(example)}; or list the videos with their prompts in a --manifest"
        if remedy:
            alternatives = f"{remedy}Or {alternatives}" if remedy.endswith("\n") else f"{remedy}; or {alternatives}"
        message = f"{escape_text(self.videos.folder)}: {problem}. To fix this, {alternatives}"
        return f"{self.hint}. Otherwise: {message}" if self.hint else message

    def _describe_alternative(self, example: int) -> str:
        file_names = [PurePath(name).name for name in self.videos.names]
        name = (file_names if len(set(file_names)) == len(file_names) else self.videos.names)[example]
        extension = PurePath(self.videos.paths[example]).suffix if self.videos.paths else ".mp4"
        likeliest = max(self.listing.texts, key=lambda text: len(extract_keywords(name) & extract_keywords(text)))
        line = f"{name}{extension}|{_shorten_prompt(likeliest)}"
        return f"add the file names to the list, as in {escape_text(line)}"


class MixedModelsError(AmbiguityError):
    """The prompts occur with several sets of extra words in the names, as in `fox_wan` and `fox_ours`.

    Attributes:
        words: The extra words of each video, separated by spaces.
    """

    words: Sequence[str] = ()

    def _describe_alternative(self, example: int) -> str:
        return "put each model in its own folder"


class DoubtfulPairingError(AmbiguityError):
    """A rule pairs all videos, but their names or the list have a second reading.

    Attributes:
        readings: The possible pairings, for each of which `advice` finds a value of `--names`.
        fix: An imperative clause that precedes the other remedies; empty if there is none.
    """

    readings: Sequence[Pairing] = ()
    fix = ""


def make_ambiguity_error(videos: VideoNames, listing: PromptList, problem: str) -> AmbiguityError:
    """Return the error for names that do not determine the prompts. Raise ConfigError if a path does not exist."""
    for path in videos.paths:  # A mistyped path is the more likely cause.
        check_video_path(path)
    return AmbiguityError(videos, listing, problem)


def quote_prompt(prompt: str) -> str:
    """Return the beginning of a prompt in quotes, for a message."""
    return repr(escape_text(_shorten_prompt(prompt)))


def _shorten_prompt(prompt: str) -> str:
    return prompt if len(prompt) <= MAX_QUOTED_LENGTH else f"{prompt[:MAX_QUOTED_LENGTH]}…"


def check_pairing(videos: VideoNames, listing: PromptList, pairing: Pairing, alternatives: Sequence[Pairing]) -> None:
    """Raise ConfigError if an alternative gives a video another prompt, or if the names contradict the pairing."""
    for other in alternatives:
        for name, text, other_text in zip(videos.names, pairing.texts, other.texts, strict=True):
            if other_text and text != other_text:
                both = f"{quote_prompt(text)} by {pairing.rule}, and {quote_prompt(other_text)} by {other.rule}"
                raise make_ambiguity_error(videos, listing, f"{escape_text(name)!r} could have the prompt {both}")
    if pairing.rule != BY_LIST:
        _check_keywords(videos, listing, pairing)
        _check_single_model(videos, listing, pairing)


def check_doubts(pairings: Sequence[tuple[VideoNames, Pairing]], listing: PromptList) -> None:
    """Raise DoubtfulPairingError unless the names of each folder have one reading.

    Words in the names may rule out the other reading. So may a finished folder, for the same names in a partial one.
    """
    certain = {
        name: text
        for videos, pairing in pairings
        if pairing.first_number is not None and not pairing.doubt
        for name, text in zip(videos.names, pairing.texts, strict=True)
    }
    for videos, pairing in pairings:
        if not pairing.doubt or tuple(map(certain.get, videos.names)) == pairing.texts:
            continue
        if pairing.rival is None or not contradicts_names(pairing.rival.texts, videos, listing):
            error = DoubtfulPairingError(videos, listing, pairing.doubt)
            error.readings = [pairing, pairing.rival] if pairing.rival else [pairing]
            raise error


def check_batches(pairings: Sequence[tuple[VideoNames, Pairing]], listing: PromptList) -> None:
    """Raise ConfigError if a file name gets one prompt in a folder numbered in batches, and another prompt elsewhere.

    If one video is missing from such a folder, its (batch, index) names could be mistaken for (prompt, sample) names.
    """
    batched = {
        name: text
        for videos, pairing in pairings
        if pairing.batched
        for name, text in zip(videos.names, pairing.texts, strict=True)
    }
    for videos, pairing in pairings:
        for name, text in zip(videos.names, pairing.texts, strict=True):
            if batched.get(name, text) != text:
                problem = (
                    f"{escape_text(name)!r} would get the prompt {quote_prompt(text)} here, but "
                    f"{quote_prompt(batched[name])} in a folder that is numbered in batches"
                )
                raise make_ambiguity_error(videos, listing, problem)


def _check_keywords(videos: VideoNames, listing: PromptList, pairing: Pairing) -> None:
    """Raise ConfigError if a name has words of the list, but none of the prompt that it would get."""
    index = _find_contradicting_name(videos, listing, pairing.texts)
    if index is not None:
        problem = (
            f"{escape_text(videos.names[index])!r} would get the prompt {quote_prompt(pairing.texts[index])} by "
            f"{pairing.rule}, but its words belong to another prompt"
        )
        raise make_ambiguity_error(videos, listing, problem)


def contradicts_names(texts: Sequence[str], videos: VideoNames, listing: PromptList) -> bool:
    """Return whether a video's name, or its line in the list, has another prompt than `texts` gives it."""
    if _find_contradicting_name(videos, listing, texts) is not None:
        return True
    named = find_prompts_in_names(videos.names, listing.texts)
    if any(prompts and text not in prompts for text, prompts in zip(texts, named, strict=True)):
        return True
    listed = pair_by_list(videos, listing)["own"]
    return any(other not in ("", text) for pairing in listed for text, other in zip(texts, pairing.texts, strict=True))


def _find_contradicting_name(videos: VideoNames, listing: PromptList, texts: Sequence[str]) -> int | None:
    """Return the index of the first name that has words of the list, but none of its prompt in `texts`."""
    keywords_by_prompt = {text: extract_keywords(text) for text in listing.texts}
    vocabulary = set[str]().union(*keywords_by_prompt.values())
    shared = set[str].intersection(*map(extract_keywords, videos.names))
    # Words that occur in all file names are taken as the model's name. The exception is a small set of videos, which
    # may all belong to the prompt that contains these words.
    names_the_model = len(videos.names) > SMALL_SET_SIZE or bool(shared - vocabulary - GENERIC_WORDS)
    ignored = shared if names_the_model else GENERIC_WORDS
    for index, (name, text) in enumerate(zip(videos.names, texts, strict=True)):
        keywords = (extract_keywords(name) - ignored) & vocabulary
        if keywords and not keywords & keywords_by_prompt[text]:
            return index
    return None


def _check_single_model(videos: VideoNames, listing: PromptList, pairing: Pairing) -> None:
    """Raise MixedModelsError if the prompts occur with several sets of extra words."""
    extra_words = []
    prompts_by_words: dict[str, set[str]] = defaultdict(set)
    for name, text in zip(videos.names, pairing.texts, strict=True):
        before, after = split_around_prompt(name, text)
        extra_words.append(join_model_words([*before, *after]))
        prompts_by_words[extra_words[-1]].add(text)
    # An unfinished run lacks some videos, so more than half of the prompts suffice.
    min_prompts = max(2, len(set(pairing.texts)) // 2 + 1)
    if len(prompts_by_words) > 1 and all(len(texts) >= min_prompts for texts in prompts_by_words.values()):
        first, second = map(escape_text, sorted(prompts_by_words, reverse=True)[:2])
        names = f"with {first!r} and with {second!r}" if second else f"with and without {first!r}"
        error = MixedModelsError(
            videos, listing, f"the same prompts have file names {names}, perhaps from different models"
        )
        error.words = extra_words
        raise error


def join_model_words(tokens: Sequence[str]) -> str:
    """Return the tokens of a name that may name a model, without numbers and single letters."""
    return " ".join(token for token in tokens if len(token) > 1 and token.isalpha())
