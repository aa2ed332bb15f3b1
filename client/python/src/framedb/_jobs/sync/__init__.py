"""Compares a checkpoint directory with its job's agent, for runs, readers, `redo` and `remove`."""
