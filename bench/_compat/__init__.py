"""Support for runs that earlier releases stored. Deprecated Python names are listed in `metrics/_compat/names.toml`."""
