"""Any program as a method: the command, and placeholders in its arguments."""
