"""Keeps the answers of calls, and finds them again so that no call is repeated."""
