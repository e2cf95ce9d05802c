"""The DataFrames that reports and comparisons read, each built by its own module."""
