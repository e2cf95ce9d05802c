"""The result files of other benchmarks, such as VBench. The modules, on the way from a file to a table's row:

arguments         finds the files that a path, a folder or a pattern names
reader            parses a file; `video_paths` finds each clip's video, and `suites` the suite that wrote the file

With `report --profile`, the files are all that is known of the videos:

file_sources      groups the files by the user's folders and imports, for each length
model_files       assigns the files, or parts of them, to models; `model_advice` suggests how to split a model
samples_in_names  reads the prompt and the sample from each video's name

With a results folder, the files describe videos that have records:

video_matching    finds the model and the record of each path
saved_imports     keeps a copy of the file in the results folder

Both routes then meet:

history           decides whether several files of a model are shards, reruns or competing folders of videos
imports           merges the scores into the records; `import_warnings` names the results that the tables omit
clip_times        finds the time of each clip, for curves and for `clip_drift`

In `bench.analysis.records`, `result_file_runs` drives the first route, and `imported_scores` the second.
`bench.report_content.sections.protocol_results` turns the merged scores into the rows of a protocol's table.
"""
