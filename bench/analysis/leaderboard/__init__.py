"""The content of a report: the results table with its text, and the further tables around it."""
