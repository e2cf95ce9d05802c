"""Find the stored videos that a command can keep, although a path, a limit or the release has changed."""
