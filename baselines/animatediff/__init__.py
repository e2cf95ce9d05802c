"""AnimateDiff, the base model of SparseCtrl and of one FreeNoise variant: pipeline loading and toy training."""
