"""The identity of a method or metric: its settings, the code that was loaded, and the files that it names or reads.

The identity has two parts:

- The settings and the hash of the plugin's own source enter the cache key. See `bench.config.settings`.
- All other files get a fingerprint, which is stored with each video and score. See `plugin`. Fingerprints enter no key,
  so a changed file never discards a finished video. `comparison` decides whether two sets of fingerprints differ.

`bench.config.importing` imports each plugin with its own modules, and records the files as the plugin loads them.

What is watched:

- A file above 16 MiB is hashed once, and its hash is kept in `~/.cache/longvideo-bench`. If the named files exceed 128
  GiB in total, only samples are compared. Only the content counts, so a copy of a file is the same file.
- A folder that a setting names counts with its first 256 files, including added checkpoints. Logs, images, videos and
  files that the method writes do not count, nor do those that it evidently has not loaded. See `unloaded_files`.
- The files that a method or metric loads from `weights_dir` or from a "hub:" location count, wherever they are.
- A checkpoint counts wherever it is. If the method finds it by listing a folder or resolving a link, a newer checkpoint
  there counts as a change.
- A file that a subprocess, another thread or a compiled library other than `safetensors` reads counts only if a setting
  names it.
- A logger's snapshot of the code does not count as a change.
"""
