"""Keep a picture and a clip of each visit for 30 days. Run it as `python keep_events.py 'classifier.*' archive`."""

import sys

import framedb

PAUSE, KEEP = 30, 30 * 24 * 3600  # seconds: a visit ends after PAUSE without a result
archive = (db := framedb.connect()).objects(sys.argv[2])
last_seen: dict[str, float] = {}
for f in db.consume(sys.argv[1], group="clips", keep_last=100):
    if f.time - last_seen.get(f.source, 0) > PAUSE:
        archive.put(f"events/{f.id}.jpeg", f.jpeg(), content_type="image/jpeg", ttl=KEEP)
        clip = db.recording(f.origin).mp4(f.time - 5, f.time + 5, upright=True)
        archive.put(f"events/{f.id}.mp4", clip, content_type="video/mp4", ttl=KEEP)
    last_seen[f.source] = f.time
