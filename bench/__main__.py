"""The entry point of `python -m bench`. See `bench.cli`."""

import sys

if __name__ == "__main__":
    try:
        from bench.cli import main

        main()
    except ModuleNotFoundError as error:  # Inside a clone, Python finds `bench` even without its dependencies.
        sys.exit(
            f"error: {sys.executable} has no module {error.name!r}: activate the environment that the benchmark is "
            "installed in, such as `. .venv/bin/activate`. After `pip install --no-deps`, run "
            "`pip install $(python -m bench.requirements light)`."
        )
