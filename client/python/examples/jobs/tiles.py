"""Describe each tile of huge tiled RGB TIFFs by a vector from DINOv2: python tiles.py corpus/slides/."""

import sys
import tifffile
import pyarrow as pa
from PIL import Image
from transformers import pipeline
import framedb

def describe(slide):
    with tifffile.TiffFile(slide.open()) as tiff:  # only a few tiles are in memory at a time
        tiles = tiff.pages[0].segments(maxworkers=1, buffersize=1 << 24)
        rows = [{"x": x, "y": y, "vector": model([Image.fromarray(pixels[0])])[0][0]}
                for pixels, (_, _, y, x, _), _ in tiles if pixels is not None]
    return pa.Table.from_pylist(rows)

model = pipeline("image-feature-extraction", model="facebook/dinov2-small", pool=True)
job = framedb.job(sys.argv[1], "tiles", version="dinov2-small", include="*.tif*")
job.run(describe)
print(job.table().num_rows, "tiles")
