"""Up to 0.18.0, a bundle attributed every imported score to VBench or VBench-Long.

A results folder needs no correction, because it keeps the imported files themselves.
"""

from dataclasses import replace

from bench.store.records import Record

VBENCH, VBENCH_LONG, VBENCH_I2V, UNKNOWN_SUITE = "VBench", "VBench-Long", "VBench-I2V", "an unknown suite"

QUALITY_DIMENSIONS = frozenset({
    "subject_consistency", "background_consistency", "temporal_flickering", "motion_smoothness", "dynamic_degree",
    "aesthetic_quality", "imaging_quality",
})  # fmt: skip

SEMANTIC_DIMENSIONS = frozenset({
    "object_class", "multiple_objects", "human_action", "color", "spatial_relationship", "scene", "appearance_style",
    "temporal_style", "overall_consistency",
})  # fmt: skip

I2V_CONSISTENCIES = frozenset({"i2v_subject", "i2v_background"})
I2V_CAMERA_MOTION = "camera_motion"


def correct_imported_suites(record: Record) -> Record:
    """Give imported scores another suite, or none, if their dimensions prove the stored one wrong."""
    labels = {name: score.settings.get("imported") for name, score in record.scores.items()}
    doubtful = {name: label for name, label in labels.items() if label in (VBENCH, VBENCH_LONG)}
    # The three parts of VBench-I2V's camera motion were taken for the format of VBench-Long.
    is_image_to_video = doubtful.get(I2V_CAMERA_MOTION) == VBENCH_LONG or not I2V_CONSISTENCIES.isdisjoint(doubtful)
    corrected = {}
    for name in doubtful:
        if suite := _find_other_suite(name, is_image_to_video):
            score = record.scores[name]
            corrected[name] = replace(score, settings={**score.settings, "imported": suite})
    return replace(record, scores={**record.scores, **corrected}) if corrected else record


def _find_other_suite(metric: str, is_image_to_video: bool) -> str:
    """Return the suite of an imported score, or "" if it may come from VBench or VBench-Long."""
    dimension = "temporal_flickering" if metric == "flickering" else metric.removesuffix("_long")
    if is_image_to_video and dimension in {*I2V_CONSISTENCIES, I2V_CAMERA_MOTION, *QUALITY_DIMENSIONS}:
        return VBENCH_I2V
    return "" if dimension in QUALITY_DIMENSIONS | SEMANTIC_DIMENSIONS else UNKNOWN_SUITE
