"""Scores with a given onset, and the breaks that follow from them."""

from bench.store.records import StoredScore


def degradation(onset=None, kinds=""):
    parts = {"variant": "pixels", "onset_frame": onset, "kinds": kinds}
    return StoredScore(0.2 if onset is None else 2.5, parts, {"frame": [0.0], "severity": [0.0]})


def events(breaks):
    return [(one.kind, one.frame) for one in breaks]
