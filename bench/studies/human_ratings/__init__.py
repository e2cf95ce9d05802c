"""Agreement of the metrics with people, on the short generated clips that were rated for FETV."""
