"""Makes one call, and prints who gave each answer: checkpoints.py BUCKET files|rows DIRECTORY WHO."""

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
    return Answer(sys.argv[4], SETTINGS["model"])


bucket, name, directory = sys.argv[1:4]
job = framedb.job(f"{bucket}/{name}/", name, rows=name == "rows", checkpoint_dir=directory)
job.run(ask, limit=1)

for _, result in job.results(partial=True):
    answers = [row["value"] for row in result] if name == "rows" else [result]
    print(*(answer["who"] for answer in answers))
