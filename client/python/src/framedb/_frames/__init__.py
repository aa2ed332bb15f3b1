"""Frames: writing, reading and consuming them, through Redis, an agent or shared memory."""
