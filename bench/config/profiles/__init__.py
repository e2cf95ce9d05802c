"""The built-in profiles, as TOML files. Comments give the source of each value."""
