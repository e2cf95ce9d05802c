"""Import each plugin with its own local modules, and record the files that it loads. See `bench.identity`."""
