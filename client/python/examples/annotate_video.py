"""Find what moves in each frame of a video file, and write the frames to a second source with a box around each thing.

    framedb source map clip --groups
    framedb source map boxes --groups --history 100
    framedb consume boxes --group saver --until-end --dir out &
    python annotate_video.py clip boxes &
    framedb ingest --source clip --wait-for annotator video.mp4

No frame is lost, however slow the detector is, and all three programs end with the video. The agent's page shows the
source `boxes`. A detector of your own takes the place of `moving`.
"""

import sys

import cv2
from find_motion import moving

import framedb


def main(source: str, target: str) -> None:
    """Run until the video ends. If it is damaged, the end of the target has that error too."""
    background = cv2.createBackgroundSubtractorMOG2(detectShadows=False)
    db = framedb.connect()
    with db.consume(source, group="annotator", until_end=True) as frames, db.run(target) as run:
        for frame in frames:
            picture = frame.numpy()
            boxes = moving(background, picture)
            for x1, y1, x2, y2 in boxes:
                cv2.rectangle(picture, (x1, y1), (x2, y2), (0, 255, 0), 2)
            run.put(picture, time=frame.time, meta={**frame.meta, "boxes": boxes})
            print(f"{frame.meta['file']} at {frame.meta['position']:.2f} s: {len(boxes)} moving", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
