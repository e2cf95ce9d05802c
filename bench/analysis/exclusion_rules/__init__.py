"""The rules on which models are compared, are ranked and may win. `rules` has the one table of them."""
