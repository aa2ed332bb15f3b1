"""Gives each file, row or frame its earlier answer, and saves the new ones."""
