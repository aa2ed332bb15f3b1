"""The second stage, behind detector.py: follow each thing from frame to frame with ByteTrack."""

import sys
from collections import defaultdict

import numpy as np
from supervision import Detections
from trackers import ByteTrackTracker

import framedb


def main(sources: str) -> None:
    """Run until the sources end. Several detectors may hand on many frames at once, hence `keep_last`."""
    trackers = defaultdict(ByteTrackTracker)
    for frame in framedb.consume(sources, group="tracker", size="640x360", keep_last=32, forward=True, until_end=True):
        found = Detections(
            xyxy=np.array([entry["box"] for entry in frame.boxes], float).reshape(-1, 4),
            confidence=np.array([entry["score"] for entry in frame.boxes]),
            data={"class_name": np.array([entry["label"] for entry in frame.boxes])},
        )
        tracked = trackers[frame.origin].update(found)

        confirmed = tracked[tracked.tracker_id >= 0]  # a thing gets its number when it is seen again
        if len(confirmed):
            frame.forward({"boxes": confirmed})


if __name__ == "__main__":
    main(*sys.argv[1:])
