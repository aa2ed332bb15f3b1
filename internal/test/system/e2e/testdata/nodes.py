"""Records which node processes each object. No worker finishes its first object before all three have one."""

import os
import time

import framedb

corpus = framedb.connect().objects("corpus")
seen = []


def process(item):
    node = os.environ["NODE"]  # as a constant, it would give each worker another function
    if not seen:
        corpus.put(f"started/{node}", b"")
        while len(list(corpus.list("started/"))) < 3:
            time.sleep(0.1)

    seen.append(item.key)
    return {"node": node, "first": len(seen) == 1, "bytes": os.path.getsize(item.path)}


framedb.job("site/files/", "nodes").run(process)
