"""The bundled prompt suites. This package contains only data, which `bench.inputs.prompt_lists` reads."""
