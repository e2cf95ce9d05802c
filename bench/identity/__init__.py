"""The identity of a method or metric: its settings, the code that was loaded, and the files that it names or reads.

The identity has two parts:

- The settings and the hash of the plugin's own source enter the cache key. See `bench.config.settings`.
- All other files get a fingerprint, which is stored with each video and score. See `plugin`. Fingerprints enter no key,
  so a changed file never discards a finished video. `comparison` decides whether two sets of fingerprints differ.

`bench.config.importing` imports each plugin with its own modules, and records the files as the plugin loads them.
"""
