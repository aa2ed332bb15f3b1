"""Buckets, their links, and their objects."""
