"""Fit `degradation` and `stagnation` to labelled real videos, and measure their accuracy.

`labels.csv` lists 136 public videos from real models, with the repository, commit, path and SHA-256 of each. Where the
file name spells out a prompt, only its folder is given, and the hash identifies the file. The videos are model-labelled
from contact sheets of 12 frames. Download them into one folder, under the names in the column `path`.

Any other label file with the same columns works too; see `bench.studies.stability.labels`.

Example:
    $ python -m bench.studies.stability evaluate VIDEOS --cross-validate
    $ python -m bench.studies.stability evaluate VIDEOS --labels mine.csv --model hub:google/siglip-base-patch16-224
    $ python -m bench.studies.stability baselines VIDEOS
    $ python -m bench.studies.stability fit VIDEOS
"""
