"""Download the third-party videos that the tests and the studies read, and verify their hashes.

The videos belong to their authors, and most state no license, so the repository holds only their addresses.
`DATA/real` receives the videos of `bench/studies/stability/labels.csv`, and `DATA/clips` short clips for the tests.
A repeated command downloads only the files that are missing.

Example:
    $ python -m bench.studies.real_videos DATA
    $ LONGVIDEO_TEST_DATA=DATA pytest -m "not by_hand" tests/parity/metrics
    $ python -m bench.studies.real_videos DATA --split test
    $ python -m bench.studies.stability evaluate DATA/real
"""
