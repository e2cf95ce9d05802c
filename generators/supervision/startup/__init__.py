"""A folder for the `PYTHONPATH` of a method's child processes. Python runs its `sitecustomize` when it starts."""
