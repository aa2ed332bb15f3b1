"""The first of two programs: cut each document into chunks, and describe each chunk by a vector from MiniLM.

    pip install -r requirements.txt
    framedb source map docs --groups
    python embedder.py docs &
    python store.py text-embedder.docs archive &
    framedb ingest --source docs --format data --recursive --include '*.txt' --resume progress.json corpus/

Start this program several times to share the work. After a crash, repeat the last three commands in any order.
Chunks and vectors travel with their document, so `--resume` counts a file as done only when they are stored.
"""

import json
import sys

from sentence_transformers import SentenceTransformer

import framedb

WORDS = 150  # in a chunk; the model reads at most 256 tokens


def main(sources: str) -> None:
    """Run until the sources end. The model comes from Hugging Face at the first start."""
    model = SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2")
    for frame in framedb.consume(sources, group="text-embedder", spread=True, forward=True, until_end=True):
        try:
            words = str(frame.data, "utf-8").split()
        except UnicodeDecodeError as e:
            print(f"{frame.meta['file']!r}: {e}", file=sys.stderr)
            frame.nack(delay=0)  # it fails at the third time, and `framedb ingest` names the file
            continue

        chunks = [" ".join(words[i : i + WORDS]) for i in range(0, len(words), WORDS)]
        vectors = model.encode(chunks, normalize_embeddings=True)
        frame.forward(data={"chunks": json.dumps(chunks).encode(), "vectors": vectors})


if __name__ == "__main__":
    main(*sys.argv[1:])
