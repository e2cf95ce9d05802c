"""Fidelity: how far a video is from the same video of a reference run, frame by frame.

Who quantises, caches or prunes a model asks whether it is still the same model. Its videos are compared with those that
the untouched model made of the same prompts and seeds. Two runs of one model part for good after some seconds, whatever
the cause, so the first windows say most.

Example: every value of the second frame is one grey level off, so the error of both is half a squared grey level.
    >>> round(float(Psnr().windows({"error": np.array([[0.0, 1.0]])}, 0, 2)[0]), 2)
    51.14
"""

from __future__ import annotations

import warnings
from abc import abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from importlib.util import find_spec
from typing import TYPE_CHECKING, ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import REFERENCE_INPUTS, AssumedFps, Frames, Part, Score, metric
from metrics.errors import WeightsError
from metrics.features.base import FrameBuffer, batches
from metrics.features.buffers import FrameRows
from metrics.per_frame import FRAMES_PER_BATCH, SeriesMean
from metrics.runtime.weights import read_tensors, require_torchvision_file

if TYPE_CHECKING:
    import torch

__all__ = [
    "ALEXNET_FILE",
    "FRAME_PSNR_CAP",
    "IDENTICAL_PSNR",
    "LPIPS_MIN_SIDE",
    "NO_REFERENCE",
    "PEAK_VALUE",
    "PIXELS_PER_BATCH",
    "SSIM_C1_C2",
    "SSIM_STRIP_ROWS",
    "Comparison",
    "Fidelity",
    "Lpips",
    "Psnr",
    "Reference",
    "Ssim",
    "mse_to_psnr",
]

PEAK_VALUE = 255.0
"""The largest value of a pixel."""

SSIM_SIDE, SSIM_SIGMA = 11, 1.5
"""Side and standard deviation of the Gaussian window of SSIM, in pixels. Source: Wang et al. 2004, section III-C."""

SSIM_C1_C2 = ((0.01 * PEAK_VALUE) ** 2, (0.03 * PEAK_VALUE) ** 2)
"""What keeps SSIM defined in flat areas, for brightness and for contrast. Source: likewise."""

ALEXNET_FILE = "alexnet-owt-7be5be79.pth"
"""Source: torchvision, `AlexNet_Weights.IMAGENET1K_V1`."""

IDENTICAL_PSNR = 200.0
"""PSNR of equal videos in dB: more than one wrong value in the longest video leaves (255² x 10^15 values: 198 dB)."""

FRAME_PSNR_CAP = 100.0
"""Most that one frame counts in `mean_of_frames`. Source: TeaCache, `eval/teacache/common_metrics`."""

PIXELS_PER_BATCH = 2**22
"""Pixels of the frames that are compared together, such as sixteen of 512 x 512: LPIPS takes 260 bytes for each."""

SSIM_STRIP_ROWS = 256
"""Rows of a frame whose structure is compared together: as floats, a whole frame of 8K takes gigabytes."""

LPIPS_MIN_SIDE = 31
"""Shortest side of a frame whose five layers of AlexNet are not empty."""

NO_REFERENCE = "there is no video to compare with: name the row of the reference run, --reference"
"""Why a video has no fidelity where nobody says to what."""

REFERENCE_SHORTER, REFERENCE_LONGER = (
    f"the reference is {word}: score both with the same --frames" for word in ("shorter", "longer")
)


@dataclass(frozen=True)
class Reference:
    """A video that another one is compared with: frames, however many at a time, and their rate where it is stated."""

    frames: Iterable[Frames]
    fps: float | None = None


@dataclass
class Fidelity(SeriesMean):
    """A metric that compares each frame with the same frame of a reference video.

    Attributes:
        smallest: shortest side of a frame that can be compared, pixels.
        equal: value of a frame that equals that of the reference.
        reference: the reference video where one is scored alone; `--reference` finds that of the same prompt and seed.
    """

    smallest: ClassVar[int] = 1
    equal: ClassVar[float] = 0.0
    reference: str = ""

    @abstractmethod
    def compare(self, frames: Frames, reference: Frames) -> NDArray[np.float64]:
        """Returns a number for each frame [T]; both are uint8 [T, H, W, 3], RGB."""

    def parts(self, values: NDArray[np.float64]) -> dict[str, Part]:
        """Returns what is stored beside the score."""
        return {"frames": len(values), "equal_frames": int((values == self.equal).sum())}

    def begin(self, prompt: str, fps: float) -> Comparison:
        from metrics.decoding import VideoReader

        if not self.reference:
            return self.beside(None, fps)
        reader = VideoReader(self.reference)
        probe = reader.probe()
        return self.beside(Reference(reader.frames(), probe.fps if probe.fps_known else None), fps)

    def beside(self, reference: Reference | None, fps: float) -> Comparison:
        """Returns a fresh accumulator for a video of this rate; without a reference, the score says that."""
        return Comparison(self, reference, fps)


class Comparison:
    """One video beside its reference, which is read as far as the video has come.

    Both are compared a few frames at a time, fewer where these are large; each may come in chunks of any size.

    Attributes:
        refused: why they cannot be compared, however many frames follow; empty as long as they can.
    """

    def __init__(self, metric: Fidelity, reference: Reference | None, fps: float) -> None:
        self._metric, self._values = metric, FrameRows(np.float64)
        self._chunks: Iterable[Frames] = [] if reference is None else reference.frames
        self.refused = NO_REFERENCE if reference is None else _describe_fps_mismatch(fps, reference.fps)
        self._buffer: FrameBuffer | None = None
        self._reference: Iterator[Frames] = iter(())

    def update(self, frames: Frames) -> None:
        if self._buffer is None:
            size = max(1, min(FRAMES_PER_BATCH, PIXELS_PER_BATCH // frames[0, :, :, 0].size))
            self._buffer, self._reference = FrameBuffer(size), batches(self._chunks, size)
        if not self.refused:
            self._compare(self._buffer.push(frames))

    def compute(self, seams: Sequence[int] = ()) -> Score:
        self._compare([] if self._buffer is None else self._buffer.rest())
        if not self.refused and next(self._reference, None) is not None:
            self.refused = REFERENCE_LONGER
        if self.refused:
            return Score(None, {}, {self._metric.column: []}, self.refused)
        values = self._values.array((0,))
        return self._metric.scored(values, self._metric.parts(values))

    def _compare(self, batches: Sequence[Frames]) -> None:
        for frames in batches:
            reference = next(self._reference, frames[:0])
            self.refused = self.refused or _describe_frame_mismatch(frames, reference, self._metric.smallest)
            if self.refused:
                return
            self._values.append(self._metric.compare(frames, reference))


def _describe_fps_mismatch(fps: float, reference: float | None) -> str:
    """Returns why videos of these rates cannot be compared frame by frame; empty if they can."""
    from metrics.decoding.rates import common_rate, same_rate

    if reference is None or isinstance(fps, AssumedFps) or same_rate(fps, reference):
        return ""
    divisor = common_rate([fps, reference])
    option = "--rate" if divisor is None else f"--rate {divisor:.6g}"
    return f"its rate is {fps:g}, that of the reference {reference:g}: score both with the same {option}"


def _describe_frame_mismatch(frames: Frames, reference: Frames, smallest: int) -> str:
    """Returns why these frames cannot be compared; empty if they can."""
    own, other = (f"{shape[2]}x{shape[1]}" for shape in (frames.shape, reference.shape))
    if own != other:
        return f"its size is {own}, that of the reference {other}: score both with the same --size"
    if min(frames.shape[1:3]) < smallest:
        return f"its frames of {own} are too small: {smallest} pixels a side are needed"
    if len(frames) != len(reference):
        return REFERENCE_LONGER if len(reference) > len(frames) else REFERENCE_SHORTER
    return ""


@metric(
    name="psnr",
    title="PSNR",
    unit="dB",
    better="higher",
    version="1",
    definition="Peak signal-to-noise ratio to the reference run, of the mean error of all its frames.",
    reads=REFERENCE_INPUTS,
)
@dataclass
class Psnr(Fidelity):
    """PSNR of the mean squared error over all frames, pixels and channels of a video or window.

    Averaging per-frame PSNR gives infinity as soon as one frame is identical. The usual workaround is a cap, but the
    choice
    of cap can change a video's score by 18 dB. Averaging the error first avoids both problems. Identical videos score
    `IDENTICAL_PSNR`. For comparison with papers, `parts["mean_of_frames"]` is the capped mean of per-frame PSNR.

    Series: `error`, the mean squared error of each frame, in squared gray levels.
    """

    column: ClassVar[str] = "error"

    def compare(self, frames: Frames, reference: Frames) -> NDArray[np.float64]:
        import cv2

        return np.array([cv2.norm(a, b, cv2.NORM_L2SQR) / a.size for a, b in zip(frames, reference, strict=True)])

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return np.minimum(mse_to_psnr(mean), IDENTICAL_PSNR)

    def parts(self, values: NDArray[np.float64]) -> dict[str, Part]:
        return {
            **super().parts(values),
            "mean_of_frames": float(np.minimum(mse_to_psnr(values), FRAME_PSNR_CAP).mean()),
        }


@metric(
    name="ssim",
    title="SSIM",
    unit="1 if equal",
    better="higher",
    version="1",
    definition="Structural similarity to the reference run, mean of all frames.",
    reads=REFERENCE_INPUTS,
)
@dataclass
class Ssim(Fidelity):
    """Structural similarity of each frame with that of the reference: the mean over channels and inner pixels.

    The Gaussian window has 11 pixels; pixels whose window would leave the frame do not count.

    Series: `similarity`, one value per frame, at most 1.

    Source: Wang et al. 2004 (doi:10.1109/TIP.2003.819861), equation 13, in double precision.
    """

    column: ClassVar[str] = "similarity"
    smallest, equal = SSIM_SIDE, 1.0

    def compare(self, frames: Frames, reference: Frames) -> NDArray[np.float64]:
        border = SSIM_SIDE - 1
        height, width = frames.shape[1] - border, frames.shape[2] - border
        total = np.zeros(len(frames))
        for top in range(0, height, SSIM_STRIP_ROWS):
            rows = slice(top, top + SSIM_STRIP_ROWS + border)
            total += [_ssim_map(a[rows], b[rows]).sum() for a, b in zip(frames, reference, strict=True)]
        return np.asarray(total / (height * width * 3), dtype=np.float64)


@metric(
    name="lpips",
    title="LPIPS",
    unit="0 if equal",
    better="lower",
    version="1",
    definition="Learned distance to the reference run as people see it, mean of all frames.",
    package="lpips",
    reads=REFERENCE_INPUTS,
)
@dataclass
class Lpips(Fidelity):
    """Learned perceptual distance of each frame from that of the reference, by AlexNet, version 0.1.

    Series: `distance`, one value per frame.

    Attributes:
        weights: AlexNet's released file, if it is not in torch's hub cache.
        device: a torch device.

    Source: Zhang et al. 2018 (arXiv:1801.03924); the package `lpips` holds the network and its linear heads.
    """

    column: ClassVar[str] = "distance"
    smallest: ClassVar[int] = LPIPS_MIN_SIDE
    weights: str = ""
    device: str = "cpu"

    def beside(self, reference: Reference | None, fps: float) -> Comparison:
        self._network  # noqa: B018 -- before the first frame, as every metric does
        return super().beside(reference, fps)

    def compare(self, frames: Frames, reference: Frames) -> NDArray[np.float64]:
        import torch

        def prepared(own: Frames) -> torch.Tensor:
            return torch.from_numpy(own).to(self.device).permute(0, 3, 1, 2) / 127.5 - 1

        with torch.inference_mode():
            distances = self._network(prepared(frames), prepared(reference))
        return np.asarray(distances.flatten().cpu(), dtype=np.float64)

    @cached_property
    def _network(self) -> torch.nn.Module:
        """LPIPS v0.1 with AlexNet; nothing is downloaded."""
        way = (
            f"run `python -m bench fetch lpips` where there is a network, or name the file {ALEXNET_FILE} as `weights`"
        )
        if find_spec("lpips") is None:
            extra = "pip install 'longvideo-bench[fidelity]'"
            raise WeightsError(f"LPIPS needs an extra, {extra}, and the weights {ALEXNET_FILE}: {way}")
        released = read_tensors(require_torchvision_file(ALEXNET_FILE, self.weights, way))

        import lpips  # imports torch, so it comes after the check for weights
        import torch

        with warnings.catch_warnings(), torch.random.fork_rng(devices=()):
            warnings.simplefilter("ignore", UserWarning)  # the package uses names that torchvision renamed
            network = lpips.LPIPS(net="alex", version="0.1", pnet_rand=True, verbose=False)
        # The package keeps layer N of AlexNet's features as `sliceK.N`.
        network.net.load_state_dict(
            {name: released[f"features.{name.partition('.')[2]}"] for name in network.net.state_dict()}
        )
        placed: torch.nn.Module = network.to(self.device)
        return placed


def mse_to_psnr(errors: NDArray[np.float64]) -> NDArray[np.float64]:
    """Returns the peak signal-to-noise ratio of mean squared errors, infinite where there is none."""
    with np.errstate(divide="ignore"):
        return np.asarray(10 * np.log10(PEAK_VALUE**2 / errors), dtype=np.float64)


def _ssim_map(frame: NDArray[np.uint8], reference: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Returns the similarity around every inner pixel, by channel."""
    import cv2

    edge = SSIM_SIDE // 2

    def local(values: NDArray[np.float64]) -> NDArray[np.float64]:
        blurred = cv2.GaussianBlur(values, (SSIM_SIDE, SSIM_SIDE), SSIM_SIGMA)
        return np.asarray(blurred[edge:-edge, edge:-edge], dtype=np.float64)

    a, b = frame.astype(np.float64), reference.astype(np.float64)
    mean_a, mean_b = local(a), local(b)
    product, squares = mean_a * mean_b, mean_a**2 + mean_b**2
    covariance, variances = local(a * b) - product, local(a**2 + b**2) - squares
    brightness, contrast = SSIM_C1_C2
    similar = (2 * product + brightness) * (2 * covariance + contrast)
    return np.asarray(similar / ((squares + brightness) * (variances + contrast)), dtype=np.float64)
