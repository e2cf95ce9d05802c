"""The signs that follow a name or a number. Each has one meaning, in every table and figure."""

SHARED_LEAD = "≈"
SIGNIFICANT = "★"
OWN_START = "†"
UNRANKED_SIGN = "‡"
NOT_COMPARED = "≠"
LOWER_BOUND = "≥"
ENCODING_SIGN = "¶"
HAS_MEDIAN = "ᵐ"
FEWER_VIDEOS = "§"
IMPORTED = "ⁱ"

LEGEND = {
    SHARED_LEAD: f"{SHARED_LEAD} Shares the lead: not significantly worse than the best.",
    SIGNIFICANT: f"{SIGNIFICANT} Significant difference.",
    OWN_START: f"{OWN_START} Generates its own first frames.",
    UNRANKED_SIGN: f"{UNRANKED_SIGN} Not ranked.",
    NOT_COMPARED: f"{NOT_COMPARED} Not compared with the other models.",
    LOWER_BOUND: f"{LOWER_BOUND}: some videos end before failing.",
    ENCODING_SIGN: f"{ENCODING_SIGN} Most cuts come from the encoding (keyframes or repeated frames).",
    HAS_MEDIAN: f"{HAS_MEDIAN} A few videos dominate the mean.",
    FEWER_VIDEOS: f"{FEWER_VIDEOS} Mean over fewer videos.",
    IMPORTED: f"{IMPORTED} Imported, not measured.",
}
"""The explanation of each sign, in the order of a legend."""

DOUBTFUL_START_LEGEND = f"{OWN_START} Not known to begin with the shared first chunk."
"""The explanation of `OWN_START` in a table in which a marked model may not generate its own first frames."""
