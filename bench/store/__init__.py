"""Store the records, videos and first chunks of a run, in a folder or in object storage."""
