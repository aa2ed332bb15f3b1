"""Find what moves in the frames of a source, and put the frames back as another source with a box around each thing.

    framedb source map camera-001 --groups
    framedb source map motion-001 --groups
    python find_motion.py camera-001 motion-001
    framedb consume motion-001 | ffplay -f mjpeg -

A detector of your own takes the place of `moving`.
"""

import sys
from collections import defaultdict

import cv2
import numpy as np

import framedb

SMALLEST = 400  # pixels; smaller changes are noise


def moving(background: cv2.BackgroundSubtractor, picture: np.ndarray) -> np.ndarray:
    """Return x1, y1, x2 and y2 of each area that differs from the background, which learns from the picture."""
    mask = cv2.morphologyEx(background.apply(picture, learningRate=0.01), cv2.MORPH_CLOSE, np.ones((9, 9), np.uint8))
    areas = cv2.connectedComponentsWithStats(mask)[2][1:]
    pixels = areas[:, cv2.CC_STAT_AREA]
    areas[:, 2:4] += areas[:, :2]  # from width and height
    return areas[(pixels >= SMALLEST) & (pixels < mask.size / 2), :4]  # more is a change of light


def main(source: str, target: str) -> None:
    """Run until interrupted. Start it several times, and the programs share the sources."""
    backgrounds = defaultdict(lambda: cv2.createBackgroundSubtractorMOG2(detectShadows=False))
    db = framedb.connect()
    for frame in db.consume(source, group="motion"):
        picture = frame.numpy()
        boxes = moving(backgrounds[frame.source], picture)
        for x1, y1, x2, y2 in boxes:
            cv2.rectangle(picture, (x1, y1), (x2, y2), (0, 255, 0), 2)
        db.put(target, picture, time=frame.time, meta={"boxes": boxes})
        print(f"{frame.source}: {len(boxes)} moving, {frame.age * 1000:.0f} ms after the picture was taken", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
