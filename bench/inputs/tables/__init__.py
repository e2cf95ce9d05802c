"""Read tables and prompt files from CSV, JSON, YAML, TOML, Parquet, Excel and plain text."""
