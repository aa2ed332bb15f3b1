"""Describes a job's function by its code and its constants, and compares two descriptions."""
