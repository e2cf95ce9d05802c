"""Print any `bench.reporting.tables.table.Table`: as text, Markdown, LaTeX or HTML. No renderer knows of scores."""
