"""The sections of a report, such as Table 1 or an ablation. `report` defines `Report`, and `build` assembles it."""
