"""Makes one call on files and one on rows, and prints who has given each answer: checkpoints.py BUCKET DIRECTORY WHO."""

import dataclasses
import pathlib
import sys

import framedb

SETTINGS = {"model": "small", "cache": pathlib.Path()}


@dataclasses.dataclass
class Answer:
    who: str
    model: str


def ask(_):
    return Answer(sys.argv[3], SETTINGS["model"])


for name in "files", "rows":
    job = framedb.job(f"{sys.argv[1]}/{name}/", name, rows=name == "rows", checkpoint_dir=sys.argv[2])
    job.run(ask, limit=1)

    for _, result in job.results(partial=True):
        answers = [row["value"] for row in result] if name == "rows" else [result]
        print(*(answer["who"] for answer in answers))
