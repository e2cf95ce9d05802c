"""Find the videos that did not continue the stored first chunk of their prompt.

A shard can overwrite a first chunk that others have used if the storage lacks exclusive creation. Another kind of GPU
can also regenerate a corrupt chunk differently.

The chunk in `starts/` is the right one, even if most models continued another. Table 1 instead calls a model "not
comparable" if it has another first chunk than most models.
"""

from collections import defaultdict
from collections.abc import Sequence

from bench._system.console import count_noun, escape_text
from bench._system.portability import join_arguments
from bench.config.profile import packaged_profiles
from bench.store.bundles import is_unpacked_bundle
from bench.store.records import Record
from bench.store.store import Store


def find_mixed_videos(store: Store) -> list[Record]:
    """Return the listed videos whose first chunk was replaced. No frames are read.

    Videos whose first chunk was deleted are not reported, as long as all videos of that prompt have the same chunk.
    Neither are the rows of a bundle or of a joined table, which cannot be repaired here.
    """
    if is_unpacked_bundle(store) or not store.first_chunks.list_digests():
        return []
    by_prompt = defaultdict(list)
    for record in store.records_without_series():
        if record.status == "ok" and record.start and not record.joined_from:
            by_prompt[record.prompt.text, record.seed, record.height, record.width].append(record)
    digests = store.first_chunks.list_digests()  # After the records, because other writers may add both.
    stored = set(digests)
    has_all_chunks = len(digests) == len(by_prompt)
    mixed = []
    for records in by_prompt.values():
        if has_all_chunks or len({record.start for record in records}) > 1:
            mixed += [record for record in records if record.start not in stored]
    return mixed


def name_mixed_videos(records: Sequence[Record]) -> list[str]:
    """Return a line with the number of these videos, and a line that names each."""
    lines = [f"{count_noun(len(records), 'video')} did not continue the stored first chunk:"]
    for record in records:
        file = f"cells/{record.cell_name}.mkv"
        lines.append(escape_text(f"  {record.method} · {record.prompt.id} · seed {record.seed} ({file})"))
    return lines


def describe_repair(store: Store) -> str:
    """Return one line with the number of mixed videos and the command that repairs them, or "" if there are none."""
    count = len(find_mixed_videos(store))
    if not count:
        return ""
    videos = count_noun(count, "video")
    return f"{videos} did not continue the stored first chunk. To repair this, run: {format_repair_command(store)}"


def format_repair_command(store: Store) -> str:
    """Return the command that regenerates the mixed videos. It takes all other settings from run.json."""
    info = store.info()
    words = ["python", "-m", "bench", "run", "--out", str(store), "--redo", "mixed"]
    if info.profile in packaged_profiles():
        words += ["--profile", info.profile]
    for plugin in info.plugins:
        words += ["--plugin", escape_text(plugin)]
    return join_arguments(words)
