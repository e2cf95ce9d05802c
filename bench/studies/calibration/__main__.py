"""Print the measured figures of docs/reference/statistics.md.

Example:
    $ python -m bench.studies.calibration
    $ python -m bench.studies.calibration --results results/published/mini-50.zip
"""

import argparse

from bench.studies.calibration.simulated_totals import tabulate_total_error_rates
from bench.studies.calibration.simulation import tabulate_error_rates, tabulate_large_losses
from bench.studies.calibration.subsets import tabulate_findings


def main() -> None:
    """Print the tables for simulated scores, or the table for subsets of a run's prompts."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.calibration", description=__doc__)
    parser.add_argument("--runs", type=int, default=1000, help="simulated runs per entry")
    parser.add_argument("--results", help="a run with the models of Table 1 and over 12 prompts, to draw subsets from")
    options = parser.parse_args()
    if options.results:
        print(tabulate_findings(options.results))
    else:
        for tabulate in (tabulate_error_rates, tabulate_large_losses, tabulate_total_error_rates):
            print(tabulate(options.runs), end="\n\n")


if __name__ == "__main__":
    main()
