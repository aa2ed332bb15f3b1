"""The third stage, behind tracker.py: describe each thing by a vector from DINOv2, to recognize it elsewhere.

A consumer of 'embedder.*' reads `frame.get("vectors")`, which has a row for each entry of `frame.boxes`.
"""

import sys

import numpy as np
from PIL import Image
from transformers import pipeline

import framedb


def main(sources: str) -> None:
    """Run until the sources end. This stage reads the largest size, and `frame.boxes` are in its pixels."""
    embed = pipeline("image-feature-extraction", model="facebook/dinov2-small", pool=True)
    for frame in framedb.consume(sources, group="embedder", keep_last=32, forward=True, until_end=True):
        picture = Image.fromarray(frame.numpy()[:, :, ::-1])
        crops = [picture.crop(entry["box"]).resize((224, 224)) for entry in frame.boxes]
        vectors = np.array(embed(crops), np.float32).reshape(len(crops), -1)

        print(frame.origin, *(f"{entry['label']} #{entry['track']}" for entry in frame.boxes), flush=True)
        frame.forward(data={"vectors": vectors})


if __name__ == "__main__":
    main(*sys.argv[1:])
