"""Training tasks of the toy models, one module per model. `generators.mini.train` runs them."""
