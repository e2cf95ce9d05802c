"""Say which values a model's name stands for, if its folder has videos of that model with several settings."""

from bench._system.console import escape_text, join_words
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.sources import Sources
from bench.store.inspection.hidden_videos import MAX_NAMED
from bench.store.setting_labels import label_settings


def list_models(run: Sources) -> str:
    """List a run's models for an error message, as in "svd, ours (steps=8), ours_2 (steps=4)"."""
    names = []
    for row in run.info.methods:
        values = _label_sweep(run, row).get(row)
        names.append(f"{row} ({values})" if values else row)
    return escape_text(", ".join(names)) or "none"


def describe_selected_values(run: Sources, row: str, argument: str) -> str:
    """State the values that an argument of `compare` selects, and the names of the others. Empty without a sweep."""
    labels = _label_sweep(run, row)
    if not labels.get(row):
        return ""
    sentence = f"{argument} selects {labels.pop(row)}."
    if others := [f"{name} ({values})" for name, values in labels.items() if values]:
        sentence += f" Also stored: {join_words(others, most=MAX_NAMED)}."
    return without_backticks(escape_text(sentence))


def _label_sweep(run: Sources, row: str) -> dict[str, str]:
    """Return the differing values of a row and of the other rows of its model, including hidden ones."""
    if row not in run.definitions:
        return {}
    selected = run.definitions[row]
    settings = {}
    for name, definition in run.definitions.items():
        if definition.stored_name == selected.stored_name:
            video_format = {"video": definition.video_format} if definition.video_format else {}
            settings[name] = {**definition.settings, **video_format}
    for video in run.hidden:
        if video.record.method == selected.stored_name and video.settings and video.changed_settings:
            settings.setdefault(video.row, dict(video.settings))
    if len(settings) == 1 and run.info.has_all_runs and "=" in selected.title:
        return {row: selected.title}  # A bundle stores each value as a model of its own, with the value in its title.
    labels = label_settings(list(settings.values()))
    return {name: ", ".join(row_labels.values()) for name, row_labels in zip(settings, labels, strict=True)}
