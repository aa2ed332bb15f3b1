"""The second stage behind detect.py: label each box. The page draws the labels on the source classifier.ORIGIN.

A model of your own takes the place of `color_of`.
"""

import sys

import numpy as np

import framedb


def color_of(crop: np.ndarray) -> str:
    """Return the name of the strongest color in a part of a picture."""
    return ("blue", "green", "red")[crop.sum(axis=(0, 1)).argmax()]


def main(sources: str) -> None:
    """Run until each of the sources has ended. A pattern, unlike a name, may wait for the detector to start."""
    for frame in framedb.consume(sources, group="classifier", keep_last=32, forward=True, until_end=True):
        picture = frame.numpy(copy=False)
        for entry in frame.boxes:
            x1, y1, x2, y2 = entry["box"]
            entry["label"] = color_of(picture[y1:y2, x1:x2])

        labels = " ".join(entry["label"] for entry in frame.boxes)
        print(f"{frame.origin} at {frame.meta.get('position', frame.time):.2f} s: {labels}", flush=True)
        frame.forward(meta={"boxes": frame.boxes})


if __name__ == "__main__":
    main(*sys.argv[1:])
