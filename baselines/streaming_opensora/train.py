"""Train the toy StreamingT2V on OpenSora: `python -m baselines.streaming_opensora.train`.

The toy OpenSora models are read from `--weights`, and the result is exported to the same folder. The encoded training
windows are stored in `--cache`.
"""

from baselines.streaming_opensora.network import MemoryConfig
from baselines.streaming_opensora.training import StreamingOpenSoraTask
from generators.mini.train import build_parser, train_with_options

if __name__ == "__main__":
    parser = build_parser("python -m baselines.streaming_opensora.train", __doc__ or "")
    parser.add_argument(
        "--known-latents",
        type=int,
        default=MemoryConfig.known_latents,
        help="number of fixed conditioning latents per window",
    )
    options = parser.parse_args()
    train_with_options(lambda: StreamingOpenSoraTask(options.known_latents, options.cache, options.weights), options)
