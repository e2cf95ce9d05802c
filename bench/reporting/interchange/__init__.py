"""Files for other programs: CSV, Parquet, workbooks, VBench results and bundles."""
