"""Splits a job's objects into the parts that its function gets."""
