"""The results table of a report: rows, columns, ranking, headline and notes."""
