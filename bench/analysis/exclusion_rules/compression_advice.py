"""Say how models with lossless videos can be compared with models whose videos are compressed."""

from collections.abc import Collection, Sequence

from bench._system.console import escape_text, join_words
from bench._system.portability import join_arguments
from bench.analysis.exclusion_rules.contest import Contest
from bench.store.store import Store

MAX_SCORE_COMMANDS = 3

COMPRESS_ELSEWHERE = (
    "score lossless versions of all videos, or compress the lossless ones alike and score these copies, for example "
    "from `ffmpeg -i IN -c:v libx264 -pix_fmt yuv420p OUT.mp4`"
)

SCORE_AN_EXPORT = "`export` the lossless videos, and `score` each model's folder of that export with a new `--method`"


def advise_on_compression(contest: Contest) -> str:
    """Return a clause with the commands that score an export of the lossless models, if they can be exported."""
    lossless = {record.method: record for record in contest.model_videos if not record.lossy}
    if not lossless or not all(record.is_generated_here for record in lossless.values()):
        return COMPRESS_ELSEWHERE
    sources = contest.sources
    if sources is None or len(sources.stores) != 1 or not all(own.key in sources.places for own in lossless.values()):
        return SCORE_AN_EXPORT
    store = sources.stores[0]
    if not all(store.has_video_file(sources.places[record.key][1]) for record in lossless.values()):
        return COMPRESS_ELSEWHERE
    models = dict.fromkeys(record.method for record in contest.model_videos)
    return _describe_commands(store, lossless, [method for method in models if method not in lossless])


def _describe_commands(store: Store, lossless: Collection[str], lossy: Sequence[str]) -> str:
    folder = "videos-h264"
    copies = {method: f"{method[:59]}_h264" for method in lossless}
    export = _format_command("export", str(store), "--methods", ",".join(lossless), "--out", folder)
    scores = [
        _format_command("score", f"{folder}/{method}", "--method", copy, "--out", str(store))
        for method, copy in copies.items()
    ]
    scoring = join_words(scores) if len(scores) <= MAX_SCORE_COMMANDS else f"{scores[0]}, likewise for each other model"
    report = _format_command("report", str(store), "--methods", ",".join([*copies.values(), *lossy]))
    return f"to compare compressed copies instead, run {export}, then {scoring}, and then {report}"


def _format_command(*words: str) -> str:
    return f"`{escape_text(join_arguments(['python', '-m', 'bench', *words]))}`"
