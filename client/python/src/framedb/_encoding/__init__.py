"""The bytes of pictures, arrays and results. Nothing here does I/O."""
