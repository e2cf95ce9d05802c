"""Describe how videos are cropped, resized or retimed. The plan, the progress log and the report share these words.

Example:
    >>> conversion = Conversion.between(NativeFormat(fps=24.0), width=720, height=720, fps=10.0)
    >>> conversion.describe(["Wan"])
    'Wan is timed at 10 fps instead of 24 fps.'
    >>> conversion.format_options()
    '--set video.fps=24'
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from bench._system.console import count_noun, join_words, pluralize
from bench.config.protocol import VideoRequirements
from bench.formats.common_format import nearly_equal
from bench.store.records import Record
from generators.native_format import NativeFormat

MAX_NAMED_MODELS = 8

FIRST_CHUNK_TITLE = "The shared first chunk"

Size = tuple[int, int]
"""A width and a height."""


class Conversion(NamedTuple):
    """The changes of resolution and frame rate from a model's own videos to the stored ones.

    Attributes:
        sizes: The model's resolution and the stored one, or None if they are equal.
        cropped: The fraction of the picture that is lost.
        rates: The model's frame rate and the stored one, or None if they are equal.
    """

    sizes: tuple[Size, Size] | None = None
    cropped: float = 0.0
    rates: tuple[float, float] | None = None

    @classmethod
    def between(cls, native: NativeFormat | None, width: int, height: int, fps: float) -> Conversion:
        """Return the conversion from a model's format, which may be unknown, to a stored format."""
        if native is None:
            return cls()
        native_size = (native.width, native.height)
        is_resized = all(native_size) and native_size != (width, height)
        is_retimed = native.fps > 0 and not nearly_equal(native.fps, fps)
        return cls(
            sizes=(native_size, (width, height)) if is_resized else None,
            cropped=native.cropped if is_resized else 0.0,
            rates=(round(native.fps, 3), fps) if is_retimed else None,
        )

    @classmethod
    def of(cls, record: Record) -> Conversion:
        """Return the conversion of a stored video."""
        return cls.between(record.native_format, record.width, record.height, record.fps)

    @property
    def changes_video(self) -> bool:
        return self.sizes is not None or self.rates is not None

    def describe(self, titles: Sequence[str]) -> str:
        """Return a sentence on the videos of some models."""
        changes = []
        if self.sizes is not None:
            own, stored = (f"{width} × {height}" for width, height in self.sizes)
            if self.cropped:
                loss = f"{self.cropped:.0%}" if self.cropped >= 0.01 else "under 1%"
                changes.append(f"cropped from {own} to fit {stored}, losing {loss} of the picture")
            else:
                changes.append(f"resized from {own} to {stored}")
        if self.rates is not None:
            own_rate, stored_rate = self.rates
            changes.append(f"timed at {stored_rate:g} fps instead of {own_rate:g} fps")
        models = join_words(titles, most=MAX_NAMED_MODELS, rest="more models")
        return f"{models} {pluralize(len(titles), 'is', 'are')} {', and '.join(changes)}."

    def format_options(self) -> str:
        """Return the options of `run` with which the videos keep the model's format."""
        settings = []
        if self.sizes is not None:
            width, height = self.sizes[0]
            settings += [f"video.width={width}", f"video.height={height}"]
        if self.rates is not None:
            settings.append(f"video.fps={self.rates[0]:g}")
        return " ".join(f"--set {setting}" for setting in settings)

    def is_required_by(self, required: VideoRequirements) -> bool:
        """Return whether the model's own resolution or frame rate would deviate from a protocol's requirements."""
        if self.rates is not None and required.fps and self.rates[0] != required.fps:
            return True
        if self.sizes is None:
            return False
        own_size = self.sizes[0]
        if required.size and own_size != tuple(required.size):
            return True
        return bool(required.shorter_side) and min(own_size) != required.shorter_side

    def advise(self, titles: Sequence[str]) -> str:
        """Return the sentence of `describe`, followed by the options that avoid the conversion."""
        return f"{self.describe(titles)} To keep the original format, use a new --out and pass {self.format_options()}"


def group_by_conversion(models: Iterable[tuple[str, Conversion]]) -> dict[Conversion, list[str]]:
    """Return the titles of the converted models by conversion, beginning with the largest crop."""
    titles: dict[Conversion, list[str]] = {}
    for title, conversion in sorted(dict.fromkeys(models), key=lambda model: -model[1].cropped):
        if conversion.changes_video:
            titles.setdefault(conversion, []).append(title)
    return titles


def describe_converted_videos(records: Iterable[Record]) -> Iterator[str]:
    """Yield a sentence for each conversion that some finished videos, or their first chunks, went through."""
    models = []
    for record in records:
        if record.status == "ok":
            start = Conversion.between(record.start_format, record.width, record.height, record.fps)
            models += [(FIRST_CHUNK_TITLE, start), (record.title, Conversion.of(record))]
    for conversion, titles in group_by_conversion(models).items():
        yield conversion.describe(titles)


def describe_stretched_videos(records: Iterable[Record], *, advise: bool = True) -> Iterator[str]:
    """Yield a warning if some of these videos are distorted."""
    stretched = [record for record in records if record.stretched]
    if not stretched:
        return
    titles = {record.method: record.title for record in stretched}
    models = join_words(list(titles.values()), most=MAX_NAMED_MODELS, rest="more models")
    warning = f"An earlier release stretched the picture in {count_noun(len(stretched), 'video')} of {models}."
    if advise:
        options = f"--methods {','.join(titles)} --redo all"
        warning += f" Replace such videos before you compare them with new ones: run with {options} and the same --out."
    yield warning
