"""Does what program.go does, with the Python package of the latest release, and runs a job."""

import sys

import framedb

db = framedb.connect()
for name in sys.argv[1:]:
    store = db.objects(name)
    store.put("python", store.get("today"))
    print(name, "python", store.stat("python").size)

with db.consume("cam", group="python") as consumer:
    db.put("cam", {"8x8": b"pixels"})
    print(bytes(consumer.take()[0].data).decode())

job = framedb.job("corpus/linked/", "lengths")
job.run(lambda item: len(item.read()))
print(*(result for _, result in job.results()))
