"""The first of three stages: find people, cars and other things with DETR.

    pip install -r requirements.txt
    framedb source map gate --groups
    python detector.py 'gate*' &
    python tracker.py 'detector.gate*' &
    python embedder.py 'tracker.gate*' &
    framedb ingest --source gate --fps 5 --sizes 1280x720,640x360 --wait-for embedder video.mp4

A camera with these sizes can take the place of the video. The page shows the boxes on the source embedder.gate.
Start this program several times to share the work. The models come from Hugging Face at the first start.
"""

import sys

from PIL import Image
from transformers import pipeline

import framedb

CORNERS = ("xmin", "ymin", "xmax", "ymax")


def main(sources: str) -> None:
    """Run until the sources end."""
    detect = pipeline("object-detection", model="facebook/detr-resnet-50")
    for frame in framedb.consume(sources, group="detector", size="640x360", spread=True, forward=True, until_end=True):
        found = detect(Image.fromarray(frame.numpy()[:, :, ::-1]), threshold=0.7)
        boxes = [{**thing, "box": [thing["box"][corner] for corner in CORNERS]} for thing in found]
        frame.forward({"boxes": boxes})  # also without boxes: the tracker must see that things have left


if __name__ == "__main__":
    main(*sys.argv[1:])
