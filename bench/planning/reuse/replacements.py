"""Say which stored results a `score` command replaces, and why.

A record and its new cell decide whether anything is replaced. Options only put the difference into words, so one that
this module does not know still gets a note.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from bench._system.console import abbreviate, count_noun, escape_text, join_words
from bench.config.prompt import Prompt
from bench.planning.grid import Grid, external_key
from bench.planning.reuse.earlier_options import restore_external_video
from bench.store.cell import Cell, ExternalVideo
from bench.store.records import Record
from bench.store.run_info import RunInfo
from bench.store.store import Store
from metrics.decoding import FrameFormat


def note_replacements(grid: Grid, store: Store, redo: str) -> Iterator[str]:
    """Yield one note for each cause that costs stored videos their scores, their prompt or their title."""
    run = store.info_or_none()
    if run is None:
        return
    titles_by_cause = defaultdict(list)
    lost_by_cause = defaultdict(set)
    for record, cell in _match_records(grid, store):
        causes = list(_compare_labels(record, cell, grid))
        lost = set()
        if not _inherits_scores(record, cell, run):
            lost = _list_scored(record) - grid.metrics.keys() - _list_scored(store.find_valid(cell))
            causes += _compare_videos(record, cell, run, loses_scores=bool(lost))
        elif redo == "all" and (lost := _list_scored(record) - grid.metrics.keys()):
            causes.append("with --redo all")
        if cause := join_words(causes):
            titles_by_cause[cause].append(grid.titles[cell.method])
            lost_by_cause[cause].update(lost)
    for cause, titles in titles_by_cause.items():
        note = f"scoring {count_noun(len(titles), 'video')} of {abbreviate(list(dict.fromkeys(titles)))} again {cause}."
        if lost := lost_by_cause[cause]:
            note += f" The stored scores for {join_words(sorted(lost))} leave the table."
        advice = "If that is not intended, pass the earlier options or prompts. To only add a metric, omit the paths"
        yield escape_text(f"{note} {advice}")


def _match_records(grid: Grid, store: Store) -> Iterator[tuple[Record, Cell]]:
    """Yield the scored external videos that the command names again, each with its new cell."""
    new_names = {rename.old: rename.new for rename in grid.renames}
    cells = {}
    for cell in grid.cells:
        assert cell.external is not None
        for identifier in _list_identifiers(cell, cell.external.path, cell.external.sha256):
            cells[cell.method, identifier] = cell
    for record in store.records_without_series():
        method = new_names.get(record.method, record.method)
        identifiers = _list_identifiers(record, record.source, record.video_sha256)
        matches = [cells[method, identifier] for identifier in identifiers if (method, identifier) in cells]
        if matches and record.source and record.video_sha256:
            yield record, matches[0]


def _list_identifiers(video: Cell | Record, path: str, sha256: str) -> Sequence[object]:
    """Return the ways to recognize a video, the most certain one first. Its file may have moved or changed."""
    return video.key, (sha256, video.prompt.text, video.seed), (sha256, path), sha256, path


def _inherits_scores(record: Record, cell: Cell, run: RunInfo) -> bool:
    """Return whether the keys differ at most by the prompt and the model's name. The scores then carry over."""
    assert cell.external is not None
    names = (record.method, *run.former_names.get(record.method, ()))
    earlier_keys = (external_key(cell.external, name, record.prompt.identity, cell.seed) for name in names)
    return record.key == cell.key or record.key in earlier_keys


def _list_scored(record: Record | None) -> set[str]:
    return set() if record is None else {name for name, score in record.scores.items() if score.status == "ok"}


def _compare_labels(record: Record, cell: Cell, grid: Grid) -> Iterator[str]:
    """Yield the changes of a video's prompt and title. A renamed model has its own note."""
    earlier, current = record.prompt, cell.prompt
    if earlier.text and not current.text:
        yield "without the earlier prompts (--prompts)"
    elif earlier.text and earlier.texts != current.texts:
        yield "with other prompts"  # They may come from a list, a manifest, caption files or metadata.
    elif earlier.text and _list_switches(earlier) != _list_switches(current):
        yield "with other times or cuts for the prompt switches (--prompts, --switch-every)"
    if (earlier.score_prompt, earlier.style) != (current.score_prompt, current.style):
        yield "with another scoring prompt or style (--score-prompt)"
    if record.method == cell.method and record.title != grid.titles[cell.method]:
        yield f"with the title {grid.titles[cell.method]!r} instead of {record.title!r} (--title)"


def _list_switches(prompt: Prompt) -> list[tuple[int, bool]]:
    return [(frame, frame in prompt.cuts) for frame in prompt.switch_frames]


def _compare_videos(record: Record, cell: Cell, run: RunInfo, *, loses_scores: bool) -> list[str]:
    """Return why a video has another key. A changed file has its own note, which suffices unless scores are lost."""
    assert cell.external is not None
    earlier, current = restore_external_video(record, run), cell.external
    causes = list(_compare_options(earlier, current, record.num_frames))
    if record.seed != cell.seed:
        causes.append("with other seeds")
    if record.video_sha256 != current.sha256:
        return [*causes, "from changed or missing files"] if loses_scores else causes
    has_known_limit = earlier.num_frames or current.num_frames
    if record.content != current.content and not has_known_limit:
        causes.append("without the earlier --frames")  # A limit beyond the video's end shows only in this hash.
    return causes or ["with other options, such as --max-damaged, --chunk or --seams"]


def _compare_options(earlier: ExternalVideo, current: ExternalVideo, num_frames: int) -> Iterator[str]:
    """Yield the changes of the options with which a video is read."""
    old, new = earlier.wanted or FrameFormat(), current.wanted or FrameFormat()
    old_seams, new_seams = ([str(at) for at in video.seams[:2] if at < num_frames] for video in (earlier, current))
    if earlier.fps != current.fps:
        yield _describe_change(f"--fps {current.fps or earlier.fps:g}", is_given=bool(current.fps))
    if old.rate != new.rate:
        yield _describe_change(f"--rate {new.rate or old.rate:g}", is_given=bool(new.rate))
    if (old.width, old.height) != (new.width, new.height):
        yield _describe_change(f"--size {new.width or old.width}x{new.height or old.height}", is_given=bool(new.width))
    if earlier.num_frames != current.num_frames:
        limit = current.num_frames or earlier.num_frames
        yield _describe_change(f"--frames {limit}", is_given=bool(current.num_frames))
    if old_seams != new_seams:
        seams = join_words(new_seams or old_seams)
        yield _describe_change(f"--chunk or --seams (beginning at {seams})", is_given=bool(new_seams))


def _describe_change(option: str, *, is_given: bool) -> str:
    return f"with {option}" if is_given else f"without the earlier {option}"
