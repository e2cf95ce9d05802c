"""Tell the thumbnails of a folder's videos from its other images, which may be the frames of a video.

A thumbnail is named after a video, as a.jpg, a.thumb.jpg or cover_a.png beside a.mp4. A numbered series of images
counts as frames.

Example:
    >>> images = [Path("fox.thumb.jpg"), Path("fox_001.png"), Path("fox_002.png")]
    >>> [image.name for image in drop_thumbnails(images, [Path("fox.mp4")])]
    ['fox_001.png', 'fox_002.png']
"""

import re
from collections.abc import Sequence, Set
from pathlib import Path

from bench._system.grouping import group_by


def drop_thumbnails(images: Sequence[Path], videos: Sequence[Path]) -> list[Path]:
    """Return the images that are not named after a video, and those that form a numbered series."""
    if not videos:
        return list(images)
    video_stems = {video.stem for video in videos}
    thumbnails = set()
    for stem, named_images in group_by(images, lambda image: _find_video_stem(image.stem, video_stems)).items():
        for series in group_by(named_images, lambda image: re.sub(r"\d+", "0", image.name)).values():
            if stem and len(series) == 1:
                thumbnails.update(series)
    return [image for image in images if image not in thumbnails]


def _find_video_stem(name: str, video_stems: Set[str]) -> str:
    """Return the longest of the stems that makes up the first or the last words of a name, or ""."""
    separators = [match.start() for match in re.finditer(r"[-_. ]", name)]
    prefixes = [name[:index] for index in separators]
    suffixes = [name[index + 1 :] for index in separators]
    return max((part for part in (name, *prefixes, *suffixes) if part in video_stems), key=len, default="")
