"""SparseCtrl: the method and toy training."""

from baselines.sparsectrl.method import SparseCtrl

__all__ = ["SparseCtrl"]
