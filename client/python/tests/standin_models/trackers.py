"""Stands in for ByteTrack: from the second frame on, things are numbered by their place in the list."""

from dataclasses import replace

import numpy as np
from supervision import Detections


class ByteTrackTracker:
    frames = 0

    def update(self, found: Detections) -> Detections:
        self.frames += 1
        return replace(found, tracker_id=np.arange(len(found)) if self.frames > 1 else np.full(len(found), -1))
