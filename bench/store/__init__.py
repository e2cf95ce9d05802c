"""The files of a run: records, videos, first chunks and locks, in a folder or in object storage."""
