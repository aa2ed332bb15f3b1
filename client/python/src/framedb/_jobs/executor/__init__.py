"""Makes the calls of a job's function, whether it gets files, rows or frames."""
