"""What others published: their tables, totals and runs, and how measured rows stand beside them."""
