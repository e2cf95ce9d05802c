"""Count FLOPs, which are the same on every machine. Timings on a shared machine vary by about 25 %."""

from collections.abc import Callable

from torch.utils.flop_counter import FlopCounterMode


def count_flops(run: Callable[[], object]) -> int:
    """Return the FLOPs of the matrix products, convolutions and attention layers in `run`."""
    counter = FlopCounterMode(display=False)
    with counter:
        run()
    return counter.get_total_flops()
