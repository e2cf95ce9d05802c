"""Add the export of a blind review to the results folders that have its videos, or remove it from them."""

from pathlib import Path

from bench._system.console import count_noun, escape_text, log_message
from bench.analysis.records.sources import Sources
from bench.errors import ConfigError
from bench.store.reviews import WITHDRAWN, Review, identify_video, load_reviews, remove_review, save_review

ALL_RUNS_HINT = "Pass the reviewed run with --run, and all of the runs if the page combined several."


def check_review(file: Path, review: Review, sources: Sources) -> None:
    """Raise ConfigError if a review has answers, but none about a video of `sources`."""
    if not review.answers:
        log_message(f"warning: {file} has no answers. Once it has some, run the same command again")
    elif not review.select({identify_video(record) for record in sources.records}).answers:
        raise ConfigError(
            f"{escape_text(str(file))}: this run has none of the reviewed videos, or they have changed. {ALL_RUNS_HINT}"
        )


def import_review(review: Review, sources: Sources) -> str:
    """Store each answer in the folder of its video, and return a sentence on what was stored."""
    if num_conflicts := _count_conflicts(review, sources):
        log_message(
            f"warning: {review.reviewer} already has a different answer on {count_noun(num_conflicts, 'video')}, and "
            "only the later answer counts. If two people used this name, remove both files with `judge --remove`, "
            "change `reviewer` in one of them, and import them again."
        )
    known = set()
    for folder, videos in _list_videos_by_folder(sources).items():
        save_review(review.select(videos), folder)
        known |= videos
    given = {answer.video for answer in review.answers if answer.kind != WITHDRAWN}
    outcome = f"read {count_noun(len(given & known), 'answer')} of {review.reviewer}."
    if num_unknown := len(given - known):
        outcome += f" Skipped {num_unknown} on videos that this run does not have. {ALL_RUNS_HINT}"
    return outcome


def _count_conflicts(review: Review, sources: Sources) -> int:
    """Return the number of videos on which this review differs from the same reviewer's stored answer."""
    stored = {}
    for earlier in load_reviews(sources.folders):
        if earlier.file_name == review.file_name:
            stored = {answer.video: answer for answer in earlier.answers}
    num_conflicts = 0
    for answer in review.answers:
        replaced, kept = sorted([stored.get(answer.video, answer), answer], key=lambda answer: answer.time)
        if replaced.kind != WITHDRAWN and (replaced.kind, replaced.frame) != (kept.kind, kept.frame):
            num_conflicts += 1
    return num_conflicts


def withdraw_review(review: Review, sources: Sources) -> str:
    """Remove a review's answers from every folder, and return a sentence on what was removed."""
    removed = set()
    for folder in sources.folders:
        removed |= remove_review(review, folder)
    return f"removed {count_noun(len(removed), 'answer')} of {review.reviewer}."


def _list_videos_by_folder(sources: Sources) -> dict[Path, set[str]]:
    videos: dict[Path, set[str]] = {}
    for store, record in sources.places.values():
        videos.setdefault(store.path, set()).add(identify_video(record))
    return videos
