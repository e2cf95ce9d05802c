"""Up to 0.18.0, a bundle attributed every imported score to VBench or VBench-Long.

A results folder needs no correction, because it keeps the imported files themselves.
"""

from dataclasses import replace

from bench.analysis.result_files import suites
from bench.store.records import Record


def with_proven_suites(record: Record) -> Record:
    """Return a record whose imported scores name another suite, or none, if their dimensions prove the label wrong."""
    labels = {name: suites.get_suite(score) for name, score in record.scores.items()}
    doubtful = {name: label for name, label in labels.items() if label in (suites.VBENCH, suites.VBENCH_LONG)}
    # The three parts of VBench-I2V's camera motion were taken for the format of VBench-Long.
    has_camera_motion = doubtful.get(suites.I2V_CAMERA_MOTION) == suites.VBENCH_LONG
    is_image_to_video = has_camera_motion or not doubtful.keys().isdisjoint(suites.I2V_CONSISTENCIES)
    corrected = {}
    for name in doubtful:
        dimension = "temporal_flickering" if name == "flickering" else name.removesuffix("_long")
        suite = suites.identify_suite(dimension, is_long=False, is_image_to_video=is_image_to_video)
        if suite in suites.OTHER_SUITES:
            score = record.scores[name]
            corrected[name] = replace(score, settings={**score.settings, "imported": suite})
    return replace(record, scores={**record.scores, **corrected}) if corrected else record
