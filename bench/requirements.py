"""Print the dependencies of the light or the full installation: `pip install $(python -m bench.requirements light)`.

pip cannot leave out some of a package's dependencies. The light installation therefore starts with
`pip install --no-deps`, and this module needs only the standard library.
"""

import argparse
import re
from collections.abc import Iterable
from importlib.metadata import requires

FULL_ONLY = frozenset(
    {
        *("accelerate", "beautifulsoup4", "diffusers", "ftfy", "open_clip_torch", "peft", "protobuf"),
        *("sentencepiece", "timm", "tokenizers", "torch", "torchvision", "transformers"),
    }
)
"""The dependencies that only the models that run on PyTorch need."""


def select_requirements(requirements: Iterable[str], *, light: bool) -> list[str]:
    """Return the requirements of an installation, without those of extras.

    Example:
        >>> select_requirements(["av>=18", "torch>=2.11", 'ray>=2.56; extra == "ray"'], light=True)
        ['av>=18']
    """
    omitted = FULL_ONLY if light else frozenset()
    return [line for line in requirements if "extra ==" not in line and re.split(r"[^\w.-]", line)[0] not in omitted]


def main() -> None:
    """Print one requirement per line."""
    parser = argparse.ArgumentParser(prog="python -m bench.requirements", description="Print the dependencies for pip.")
    parser.add_argument("installation", choices=["light", "full"])
    light = parser.parse_args().installation == "light"
    print("\n".join(select_requirements(requires("longvideo-bench") or (), light=light)))


if __name__ == "__main__":
    main()
