"""Keep each event's picture and clip for good. Run it as `python keep_events.py 'classifier.*' archive`."""

import sys

import framedb

archive = (db := framedb.connect()).objects(sys.argv[2])
for f in db.consume(sys.argv[1], group="clips", keep_last=100):
    archive.put(f"events/{f.id}.jpeg", f.jpeg(), content_type="image/jpeg")
    archive.put(f"events/{f.id}.mp4", db.recording(f.origin).mp4(f.time - 5, f.time + 5), content_type="video/mp4")
