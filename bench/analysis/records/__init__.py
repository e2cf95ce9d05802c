"""Read results folders into the records that one table shows: merge, select, pair and shorten them."""
