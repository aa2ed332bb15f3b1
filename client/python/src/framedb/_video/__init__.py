"""Cameras, and the decoding of videos."""
