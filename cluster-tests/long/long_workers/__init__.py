"""Worker scale tests. Run them with ci/long/workers."""
