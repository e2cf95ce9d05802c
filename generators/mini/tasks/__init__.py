"""Training tasks of the miniature networks, one file per network, run by `generators.mini.train`."""
