"""Find the videos in result files that are no part of a model's evaluation, such as a test clip in its folder.

An unusual name alone is no evidence, because prompt lists have odd entries. Another model must also lack the video,
although it has this model's other prompts. An unfinished evaluation therefore changes no other model's means.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from bench.inputs.result_files.reader import ResultsFile, omits_videos
from bench.inputs.result_files.samples_in_names import Sample

MIN_SHARED_FRACTION = 0.95
"""The fraction of a model's prompts that another model must have, before a video that it lacks counts as stray."""

Dimension = tuple[str, bool]
"""The name of a dimension, and whether a protocol's table may show it. Other suites use some of the same names."""


class ListedVideo(NamedTuple):
    """A video in result files, and whether most of its model's names have another form."""

    sample: Sample
    has_unusual_name: bool


class Evaluation(NamedTuple):
    """A model's result files, and their videos by path."""

    files: Sequence[ResultsFile]
    videos: Mapping[str, ListedVideo]

    def group_by_dimension(self) -> dict[Dimension, set[ListedVideo]]:
        """Return the videos of each dimension in which VBench omits none by design."""
        groups: dict[Dimension, set[ListedVideo]] = {}
        for file in self.files:
            for dimension, values in file.videos.items():
                paths = [path for path in values if not omits_videos(dimension, file.get_parts(dimension, path))]
                group = groups.setdefault((dimension, file.fits_protocols(dimension)), set())
                group.update(self.videos[path] for path in paths)
        return groups


def find_stray_paths(own: Evaluation, others: Iterable[Evaluation]) -> set[str]:
    """Return the paths of a model's stray videos."""
    if not any(video.has_unusual_name for video in own.videos.values()):
        return set()
    own_groups = own.group_by_dimension()
    strays = set()
    for other in others:
        samples = {video.sample for video in other.videos.values()}
        prompts = {sample.prompt for sample in samples}
        for dimension, their_videos in other.group_by_dimension().items():
            videos = own_groups.get(dimension, set())
            usual = {video.sample.prompt for video in videos if not video.has_unusual_name}
            shared = usual & {video.sample.prompt for video in their_videos}
            if not usual or len(shared) < MIN_SHARED_FRACTION * len(usual):
                continue
            odd_prompts = prompts - usual  # The models may have different numbers of samples of these.
            unusual = (video for video in videos if video.has_unusual_name)
            strays |= {
                video for video in unusual if video.sample not in samples and video.sample.prompt not in odd_prompts
            }
    return {path for path, video in own.videos.items() if video in strays}


def remove_paths(files: Iterable[ResultsFile], paths: set[str]) -> list[ResultsFile]:
    """Return result files without some videos. A file that lists none of them keeps the means that it states."""
    kept = []
    for file in files:
        if paths.isdisjoint(file.paths):
            kept.append(file)
        elif others := [path for path in file.paths if path not in paths]:
            kept.append(file.select_videos(others))
    return kept
