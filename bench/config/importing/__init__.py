"""Import each plugin with its own local modules, and record the files that it loads. See `bench.identity`.

- The standard library, installed packages and the benchmark's packages take precedence over a plugin's own modules.
  `conflicts` reports such names. The user can rename the module, or use a relative import.
- If the user edits a module that their script or notebook had imported, the plugin gets a fresh copy without the
  script's values, and a warning says so.
- Python must be restarted after an edit to a compiled module or an installed library, and after a global setting or an
  environment variable is removed from a plugin.
"""
