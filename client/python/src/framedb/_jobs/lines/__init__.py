"""The saved line of an answer, the hashes that name it, and the tables that find it."""
