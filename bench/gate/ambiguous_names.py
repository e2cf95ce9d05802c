"""Check the names of compared models that fit several folders, as `ours` fits exp1/ours and exp2/ours."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from bench._system.console import escape_text, join_words
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.sources import Sources
from bench.errors import ConfigError
from bench.inputs.method_names import make_method_name
from bench.store.bundles import is_bundle
from bench.store.run_info import external_methods, list_aliases


class ChosenModel(NamedTuple):
    """One side of a comparison: the argument `location:name`, and the model `method` that it selects in its run."""

    run: Sources
    location: str
    name: str
    method: str


def check_ambiguous_names(sides: Sequence[ChosenModel]) -> list[str]:
    """Return a note for each name that also fits a model that it does not select.

    Raises:
        ConfigError: A former name selects the videos of the other side, although it also fits other videos.
    """
    old, new = sides[0], sides[-1]
    videos = _list_hashes(old.run, old.method)
    is_deliberate = (Path(old.location).resolve(), old.name) == (Path(new.location).resolve(), new.name)
    has_equal_sides = not is_deliberate and videos == _list_hashes(new.run, new.method)
    notes = []
    for side in sides:
        if not (others := _list_namesakes(side)):
            continue
        note = f"{side.location}:{side.name} selects the model {side.method}, but also fits {join_words(others)}."
        is_former_name = side.name in list_aliases(side.run.info)
        if has_equal_sides and is_former_name and any(_list_hashes(side.run, other) != videos for other in others):
            choices = join_words([f"{side.location}:{method}" for method in (side.method, *others)], "or")
            raise ConfigError(escape_text(f"{note} Both sides would be the same videos. Choose {choices}"))
        notes.append(without_backticks(escape_text(note)))
    return notes


def _list_hashes(run: Sources, method: str) -> set[str]:
    return {record.video_sha256 for record in run.records if record.method == method}


def _list_namesakes(side: ChosenModel) -> list[str]:
    """Return the other models whose folders would have given them the requested name."""
    info = side.run.info
    others = sorted(external_methods(info.method_infos) - {side.method})
    is_former_name = side.name in list_aliases(info)
    if is_bundle(side.location):  # It has no paths, so a former name may fit any other model.
        return others if is_former_name else []
    model_folders = {method: Path(folder) for method, folder in side.run.stores[0].info().folders.items()}
    if is_former_name:
        fitting = _match_former_name(side, model_folders)
    else:  # `ours` fits the model exp2, which is named after exp2/ours.
        fitting = {method for method, folder in model_folders.items() if folder.name == side.name}
    return [other for other in others if other in fitting]


def _match_former_name(side: ChosenModel, model_folders: Mapping[str, Path]) -> set[str]:
    """Return the models that a former name fits. If `ours` selects exp1/ours/videos, it also fits exp2/ours/videos."""
    video_folders = {record.method: Path(record.source).parent for record in side.run.records}
    folders = {**video_folders, **model_folders}
    selected_folder = folders.get(side.method, Path())
    fitting = set()
    for method, folder in folders.items():
        has_name_in_path = make_method_name(side.name) in map(make_method_name, folder.parts)
        if has_name_in_path and folder.name in (side.name, selected_folder.name):
            fitting.add(method)
    return fitting
