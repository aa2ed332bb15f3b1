"""Play an H.264 or H.265 video in an endless loop, as a network camera would send it.

    python fake_camera.py street.mp4 127.0.0.1:8090 &
    framedb camera add gate http://127.0.0.1:8090/live

It asks for no login, so give it an address on loopback.
"""

import subprocess
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


def main(video: str, address: str) -> None:
    """Serve the video as MPEG-TS until the program is stopped."""
    if not Path(video).is_file():
        sys.exit(f"{video} is not a file: give a video, or draw one with street.py")

    play = ["ffmpeg", "-v", "fatal", "-re", "-stream_loop", "-1", "-i", video, "-an", "-c", "copy", "-f", "mpegts", "-"]

    class Camera(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response_only(200)
            self.send_header("Content-Type", "video/mp2t")
            self.end_headers()
            subprocess.run(play, stdin=subprocess.DEVNULL, stdout=self.connection)  # until the viewer disconnects

    host, _, port = address.rpartition(":")
    ThreadingHTTPServer((host or "127.0.0.1", int(port)), Camera).serve_forever()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
