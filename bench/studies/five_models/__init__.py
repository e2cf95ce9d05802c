"""Score the videos of five models on Reward Forcing's project page, and pack the scores for `results/published/`.

The videos and prompts belong to their authors, so the bundle has links in place of the videos, and numbers in place of
the prompts. None of the metrics reads a prompt. `videos.csv` lists the files with their hashes.
Without a clone of the page, the command reads the bundle, and ranks the models with each variant of `degradation`.

Example:
    $ git clone https://github.com/Reward-Forcing/reward-forcing.github.io source
    $ python -m bench fetch degradation
    $ python -m bench.studies.five_models source results/published/five-models.zip
    $ python -m bench.studies.five_models results/published/five-models.zip
"""
