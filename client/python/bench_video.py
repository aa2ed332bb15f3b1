"""One program of `bench -run video`. It writes a byte for each 1080p array that it gets."""

import os
import sys

if sys.argv[1] == "peer":
    import cv2

    os.environ["OPENCV_FFMPEG_CAPTURE_OPTIONS"] = "rtsp_transport;tcp"
    capture = cv2.VideoCapture(sys.argv[2])
    while (picture := capture.read()[1]) is not None:
        assert picture.shape == (1080, 1920, 3)
        os.write(1, b".")
else:
    import framedb

    for frame in framedb.consume(sys.argv[2], group=sys.argv[3], until_end=True):
        assert frame.numpy(copy=False).shape == (1080, 1920, 3)
        os.write(1, b".")
