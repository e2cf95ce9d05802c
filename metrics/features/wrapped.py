"""Features that transform the frames before another feature sees them, as some published scripts do."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from metrics.features.base import Feature, FeaturePass, FeatureReader, Loaded, is_unavailable

PassFactory = Callable[[], FeaturePass]
"""Returns a new pass of the wrapped feature."""


@dataclass(frozen=True)
class WrappedFeature(ABC):
    """A feature that applies another feature to transformed frames."""

    feature: Feature

    @abstractmethod
    def identity(self, prompt: str) -> str:
        """Return the cache key, which includes the key of the wrapped feature."""

    @abstractmethod
    def wrap(self, new_pass: PassFactory) -> FeaturePass:
        """Return a pass for one video."""

    def is_unavailable(self) -> bool:
        return is_unavailable(self.feature)

    def load(self) -> Loaded:
        loaded = self.feature.load()
        return Loaded(lambda prompt: self.wrap(partial(loaded.begin, prompt)))


class WrappedFeatureReader(FeatureReader):
    """A metric whose features may be wrapped. Each network is still loaded only once."""

    def open(self, feature: Feature, prompt: str) -> FeaturePass:
        if isinstance(feature, WrappedFeature):
            return feature.wrap(partial(self.open, feature.feature, prompt))
        return super().open(feature, prompt)
