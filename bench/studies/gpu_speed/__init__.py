"""The measurements of `python -m bench.studies.speed --device cuda`."""
