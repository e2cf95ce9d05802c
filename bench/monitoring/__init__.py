"""The parts behind `bench.Monitor`.

The training process runs `client`, `request` and `writer`. These modules import no package of the benchmark except
`bench`, because a training repository often has its own `metrics` package. The scoring process runs
`scoring_process` and `step_log`.
"""
