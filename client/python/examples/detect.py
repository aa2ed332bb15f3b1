"""The first of two stages: find what moves in each frame, and hand the frames with something in them on.

    framedb source map clip --groups
    python detect.py clip &
    python classify.py 'detector.clip*' &
    framedb ingest --source clip --wait-for detector,classifier video.mp4

No frame is lost, however slow a stage is, and all three programs end with the video. For a camera they keep running.
A detector of your own takes the place of `moving`.
"""

import sys
from collections import defaultdict

import cv2
from find_motion import moving

import framedb


def main(sources: str) -> None:
    """Run until the sources end."""
    backgrounds = defaultdict(lambda: cv2.createBackgroundSubtractorMOG2(detectShadows=False))
    for frame in framedb.consume(sources, group="detector", forward=True, until_end=True):
        found = moving(backgrounds[frame.source], frame.numpy())
        if len(found):
            frame.forward(meta={"boxes": found})


if __name__ == "__main__":
    main(*sys.argv[1:])
