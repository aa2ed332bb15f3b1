"""Reads and writes the files of a checkpoint directory. It knows no agent."""
