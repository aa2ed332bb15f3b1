"""Embed the column `text` of Parquet shards, and search it: python embed.py corpus/shards/ 'a sleeping cat'."""

import sys
import numpy as np
import pyarrow.parquet as pq
from sentence_transformers import SentenceTransformer
import framedb

def embed(shard):
    rows = pq.read_table(shard.unguarded_path, columns=["text"])  # it only reads, so it needs no copy
    return rows.append_column("vector", [list(model.encode(rows["text"].to_pylist()))])

model = SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2")
job = framedb.job(sys.argv[1], "embed", version="minilm", include="*.parquet")
job.run(embed)

table = job.table()
scores = np.stack(table["vector"].to_numpy()) @ model.encode(sys.argv[2:])[0]
print(*table.take(np.argsort(-scores)[:3].tolist()).select(["key", "text"]).to_pylist(), sep="\n")
