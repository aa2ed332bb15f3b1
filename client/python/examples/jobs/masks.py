"""Writes a mask of the bright parts of each photo into a folder."""

import sys

import framedb

job = framedb.job(sys.argv[1], "masks", kind="image")
job.run(lambda photo: photo.image().convert("L").point(lambda gray: 255 * (gray > 127)), errors="warn")
job.export("masks/")
