"""Adding, correcting and removing a camera."""

from __future__ import annotations

import base64
import contextlib
import threading
from collections.abc import Iterator
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import cv2
import numpy as np
import pytest

import framedb

LOGIN = "admin:s3cret"
PICTURE = cv2.imencode(".jpg", np.full((36, 64, 3), 200, np.uint8))[1].tobytes()


class Snapshot(BaseHTTPRequestHandler):
    """A camera that gives one JPEG for each request with its login."""

    def do_GET(self) -> None:
        admitted = self.headers["Authorization"] == "Basic " + base64.b64encode(LOGIN.encode()).decode()
        self.send_response(200 if admitted else 401)
        self.send_header("WWW-Authenticate", 'Basic realm="camera"')
        with contextlib.suppress(ConnectionError):
            self.end_headers()
            self.wfile.write(PICTURE if admitted else b"")


@pytest.fixture
def url() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), Snapshot) as server:
        serving = threading.Thread(target=server.serve_forever)
        serving.start()
        yield f"http://127.0.0.1:{server.server_port}/s3cret.jpg"
        server.shutdown()
        serving.join()


def test_camera_is_added_corrected_and_removed(db: framedb.FrameDB, url: str) -> None:
    added = db.add_camera("porch", url, login=LOGIN, fps=5, sizes=["32x18"], wait=120)
    assert (added.size, added.pixels, added.local) == ("64x36", "jpeg", False)
    assert added.notes == ("its frames are JPEGs, because the camera sends JPEGs",)

    with pytest.raises(framedb.UnavailableError, match="login refused"):
        db.update_camera("porch", login="admin:typo", wait=120)
    db.update_camera("porch", login=LOGIN, wait=120)
    with db.consume("porch") as frames:
        assert frames.take()[0].numpy().shape == (18, 32, 3)

    with pytest.raises(framedb.NotFoundError, match="bucket create absent"):
        db.start_recording("porch", "absent", keep=timedelta(days=7))
    with pytest.raises(framedb.InvalidArgumentError, match="keep"):
        db.start_recording("porch", "absent", keep=-1)
    with pytest.raises(framedb.InvalidArgumentError, match="rate"):
        db.update_camera("porch", rate=1)
    with pytest.raises(framedb.InvalidArgumentError, match="record_offset"):
        db.update_camera("porch", record_offset="soon")
    with pytest.raises(framedb.NotFoundError, match="bucket create absent"):
        db.update_camera("porch", record="absent", record_url=url, record_offset=timedelta(milliseconds=-200))
    db.stop_recording("porch")

    (listed,) = db.cameras()
    assert (listed.source, listed.fps, listed.record) == ("porch", 5, "")
    assert "s3cret" not in repr(listed)

    db.remove_camera("porch")
    assert (db.cameras(), list(db.sources("porch"))) == ([], [])
