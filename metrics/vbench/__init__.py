"""The VBench and VBench-Long metrics, with VBench's normalization and total scores."""
