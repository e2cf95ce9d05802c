"""What `compare` prints and writes: its tables, its wording, and its JSON and JUnit files."""
