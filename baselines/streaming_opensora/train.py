"""`python -m baselines.streaming_opensora.train`: trains the miniature from OpenSora's.

It reads OpenSora's networks from `--weights` and exports to there; the training windows are kept in `--cache`.
"""

from __future__ import annotations

from baselines.streaming_opensora.network import MemoryConfig
from baselines.streaming_opensora.training import StreamingOpenSoraTask
from generators.mini.train import build_parser, train_with_options

if __name__ == "__main__":
    parser = build_parser("python -m baselines.streaming_opensora.train", __doc__ or "")
    parser.add_argument(
        "--known-latents", type=int, default=MemoryConfig.known_latents, help="latents of a window that are given"
    )
    options = parser.parse_args()
    train_with_options(lambda: StreamingOpenSoraTask(options.known_latents, options.cache, options.weights), options)
