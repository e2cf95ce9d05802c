"""The text of a report: its headline, findings, warnings and notes."""
