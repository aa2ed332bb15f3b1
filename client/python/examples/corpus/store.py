"""The second program, behind embedder.py: keep each document's chunks and vectors as an object in an instance.

vectors/FILE.jsonl has a line for each chunk. A document that comes again after a crash replaces its own object.
"""

import json
import sys

import framedb


def main(sources: str, instance: str) -> None:
    """Run until the sources end. A frame is acknowledged only after its object is stored."""
    db = framedb.connect()
    archive = db.objects(instance)
    for frame in db.consume(sources, group="store", spread=True, until_end=True):
        file = frame.meta["file"]
        pairs = zip(json.loads(frame.get("chunks")), frame.get("vectors").tolist(), strict=True)
        lines = [json.dumps({"file": file, "text": text, "vector": vector}) + "\n" for text, vector in pairs]
        archive.put(f"vectors/{file}.jsonl", "".join(lines).encode(), content_type="application/x-ndjson")


if __name__ == "__main__":
    main(*sys.argv[1:])
