"""What a report says: its sections, its scorecard and its sentences. `bench.reporting` writes them to files."""
