"""Takes a second for each object, until the test creates the file that ends its disturbances."""

import os
import time

import framedb


def process(item):
    if not os.path.exists("/packages/hurry"):
        time.sleep(1)
    return {"bytes": os.path.getsize(item.path)}


framedb.job("corpus/inputs/", "sizes").run(process)
