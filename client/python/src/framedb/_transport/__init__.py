"""Connections to agents and to Redis: which one to ask, how to reach it, and when to retry."""
