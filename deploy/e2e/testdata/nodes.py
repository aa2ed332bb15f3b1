"""Records which node processes each object. No worker finishes its first object before all three have one."""

import os
import time

import framedb

NODE = os.environ["NODE"]
corpus = framedb.connect().objects("corpus")
seen = []


def process(item):
    if not seen:
        corpus.put(f"started/{NODE}", b"")
        while len(list(corpus.list("started/"))) < 3:
            time.sleep(0.1)

    seen.append(item.key)
    return {"node": NODE, "first": len(seen) == 1, "bytes": os.path.getsize(item.path)}


framedb.job("site/files/", "nodes").run(process)
