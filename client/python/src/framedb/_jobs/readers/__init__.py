"""Read a job's results as values, as a table or into a file."""
