"""Plan `run --join`, which adds models to the table of a bundle or results folder.

`joined_table` reads it, `inputs` and `metrics` turn it into options, `models` selects what is left to generate, and
`copying` puts its rows into the results folder. The table is someone else's data: nothing that it names is run or
loaded.
"""
