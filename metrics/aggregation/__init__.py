"""Published formulas that combine scores: drift definitions, ratings and totals."""
