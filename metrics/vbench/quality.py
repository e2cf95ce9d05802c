"""VBench's aesthetic and imaging quality: scores of single frames by two learned predictors.

Both prefer overexposed frames to normal ones (Self-Forcing++, arXiv:2510.02283), so check exposure drift as well.

Example:
    >>> ImagingQuality().window({"score": [60.0, 70.0, 20.0]}, 0, 2)
    65.0
"""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from metrics.alignment.clip import ZERO_NORM_REASON, l2_normalize
from metrics.api import Score, metric
from metrics.errors import WeightsError
from metrics.features.base import Arrays, Feature, FeaturePass, VideoFacts
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.features.networks import MusiqScores
from metrics.runtime.availability import find_torch_checkpoints
from metrics.runtime.weights import read_tensors
from metrics.vbench.clip_average import ClipwiseMean
from metrics.vbench.fixed_width import ResizingReader

AESTHETIC_HEAD_FILE = "sa_0_4_vit_l_14_linear.pth"


@metric(
    name="imaging_quality",
    title="Imaging",
    unit="0..100",
    better="higher",
    version="1",
    definition="Mean per-frame MUSIQ image quality, which reflects blur, noise and exposure.",
    reads="",
)
@dataclass
class ImagingQuality(ClipwiseMean):
    """Mean of MUSIQ's score over frames.

    Series: `score`, one value per frame, 0..100.

    Attributes:
        weights: the checkpoint file; a `config.json` next to it can override the architecture.
        device: a torch device.

    Source: VBench 45e79ec, `vbench/imaging_quality.py:11-55`; VBench divides by 100 only in its total score.
    """

    weights: str = ""
    device: str = "cpu"
    column = "score"
    undefined = "the MUSIQ score of some frames is not finite"

    def features(self) -> tuple[Feature, ...]:
        return (MusiqScores(self.weights, self.device),)

    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        return self.scored(tables[MusiqScores(self.weights, self.device)]["score"])


@metric(
    name="aesthetic_quality",
    title="Aesthetic",
    unit="0..1",
    better="higher",
    version="1",
    definition="Mean per-frame score of the LAION aesthetic predictor, divided by 10.",
    reads="",
)
@dataclass
class AestheticQuality(ClipSettings, ClipwiseMean, ResizingReader):
    """Mean of the LAION aesthetic predictor over frames, divided by 10.

    Series: `score`, one value per frame, about 0..10.

    Attributes:
        head: the weights of the linear head. If empty, the published head that `fetch vbench` downloads.

    Source: VBench 45e79ec, `vbench/aesthetic_quality.py:42-75`.
    """

    model: str = "ViT-L-14-quickgelu"
    head: str = ""
    column = "score"
    undefined = ZERO_NORM_REASON

    def features(self) -> tuple[Feature, ...]:
        return (self._feature(),)

    def _feature(self) -> ClipFeatures:
        return self.clip_feature("vbench")

    @cached_property
    def _linear(self) -> tuple[NDArray[np.float32], float]:
        """The head's weights [D] and its bias."""
        file = Path(self.head or find_torch_checkpoints() / AESTHETIC_HEAD_FILE)
        if not file.is_file():
            raise WeightsError(
                f'no aesthetic head at "{file}": run `python -m bench fetch aesthetic_quality`, or set `head` to the '
                f"path of {AESTHETIC_HEAD_FILE} from LAION-AI/aesthetic-predictor"
            )
        tensors = read_tensors(file)
        return tensors["weight"].numpy().reshape(-1), float(tensors["bias"])

    def open(self, feature: Feature, prompt: str) -> FeaturePass:
        """Return a new CLIP pass. Load the head first, so that a missing file fails before any frame is decoded."""
        _ = self._linear
        return super().open(feature, prompt)

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return mean / 10

    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        weight, bias = self._linear
        return self.scored(l2_normalize(tables[self._feature()]["image"]) @ weight + bias)
