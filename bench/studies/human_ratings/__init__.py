"""How well the metrics agree with people, on the short generated clips that were rated for FETV."""
