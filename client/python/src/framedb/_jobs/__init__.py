"""Jobs: their handles, their workers and their results."""
