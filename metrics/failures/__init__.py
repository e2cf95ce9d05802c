"""The rules that decide when and why one video fails. They read the series of other metrics, and no frames.

`rules.find_failures` is the entry point, and `time_to_failure` turns its result into a score. The rules build on
`events`, which combines `jumps`, `resets`, `freezes` and `motion`. `encoding` finds keyframes and repeated frames,
which must not count as events.

A series has one value per frame, or one per frame pair. Pair i joins frames i and i + 1.
"""
