import sys
import textwrap
import framedb
from sentence_transformers import SentenceTransformer

model = SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2")
chunks = framedb.job(sys.argv[1], "chunks", kind="table", rows=True)
chunks.run(lambda row: ({"text": text} for text in textwrap.wrap(row["text"], 500)))
chunks.export("chunks.parquet")
vectors = framedb.job(chunks, "vectors", rows=True)
vectors.run(lambda rows: model.encode([f"{row.input['title']}: {row['text']}" for row in rows]), batch=8)
vectors.export("vectors.parquet")
