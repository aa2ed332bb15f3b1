"""One program of `bench -run video`. It writes a byte for each array that it gets.

Its arguments are `framedb SOURCE WxH GROUP`, or `peer URL WxH N` to keep one frame in N.
"""

import os
import sys

width, height = map(int, sys.argv[3].split("x"))
if sys.argv[1] == "peer":
    import cv2

    os.environ["OPENCV_FFMPEG_CAPTURE_OPTIONS"] = "rtsp_transport;tcp"
    capture = cv2.VideoCapture(sys.argv[2])
    while all(capture.grab() for _ in range(int(sys.argv[4]))):
        picture = capture.retrieve()[1]
        if picture.shape != (height, width, 3):
            picture = cv2.resize(picture, (width, height))
        os.write(1, b".")
else:
    import framedb

    for frame in framedb.consume(sys.argv[2], group=sys.argv[4], until_end=True):
        assert frame.numpy().shape == (height, width, 3)
        os.write(1, b".")
