"""Find the videos that earlier releases stored under other keys or default folders, so that none is generated again.

A key is a hash of settings that early releases did not store, so the store cannot upgrade it. The planner converts the
settings of the current command back instead, and hashes them again. `earlier_videos` combines these conversions.
"""
