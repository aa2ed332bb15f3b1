"""A program in a container beside FrameDB. It measures the files of a folder, and then the frames of all cameras.

docker compose up -d app
docker compose logs -f app
"""

import framedb


def measure(item: framedb.JobItem) -> dict[str, int]:
    """Return the result of one object. `open` gives the bucket's own file, so nothing is copied."""
    return {"lines": sum(1 for _ in item.open())}


with framedb.connect() as db:
    counts = db.job("archive/inbox/", "measure").run(measure)
    print(f"measured files: {counts.done}")

    for frame in db.consume("*", group="brightness"):
        print(f"{frame.source}: {frame.width}x{frame.height}, brightness {frame.numpy(copy=False).mean():.0f}")
