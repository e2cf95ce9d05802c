"""Measure the time to failure on real videos: false alarms, failures found, and verdicts after re-encoding.

Without VIDEOS, the stored verdicts are summarized. With VIDEOS, the videos of this package's lists are
scored again, which takes over an hour on one core and needs `python -m bench fetch degradation`. Loops, resets,
reversals and moving stills are then also edited into clean videos, to count how many are found in time.

Example:
    $ python -m bench.studies.repeats
    $ python -m bench.studies.real_videos DATA --split test
    $ python -m bench.studies.repeats DATA/real --out verdicts.csv
"""
