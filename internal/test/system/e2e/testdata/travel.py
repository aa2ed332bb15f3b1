"""One program for a laptop, for shards and for pods. It prints a line for each call and for each result."""

import os

import framedb

folder, root = os.environ["INPUTS"], os.environ["CHECKPOINTS"]
shard = (int(os.environ["SHARD"]), 3) if "SHARD" in os.environ else None


def paid(step, text):
    print("call", step, text)
    return f"{step}({text})"


files = framedb.job(folder, "files", include="*.txt", checkpoint_dir=root)
rows = framedb.job(folder, "rows", include="*.jsonl", rows=True, checkpoint_dir=root)
review = framedb.job(files, "review")
judge = framedb.job(rows, "judge", rows=True)

if "ONLY_READ" not in os.environ:
    files.run(lambda doc: paid("files", doc.text()), shard=shard)
    review.run(lambda result: paid("review", result.text() + result.source.text()), shard=shard)
    rows.run(lambda row: {"text": paid("rows", row["text"])}, shard=shard)
    judge.run(lambda row: paid("judge", row["text"]), shard=shard)

if not shard:
    for _, value in review.results():
        print("result", value)
    for _, answers in judge.results():
        for answer in answers:
            print("result", answer["value"])
