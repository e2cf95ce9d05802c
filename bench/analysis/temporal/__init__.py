"""One video over time: windows, breaks, prompt switches, the onset of degradation, and derived scores."""
