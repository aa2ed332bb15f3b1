"""Write every frame of some sources to a directory, two minutes behind at most.

python recorder.py 'camera-*' /rec
"""

import sys
from pathlib import Path

import framedb


def main(sources: str, directory: str) -> None:
    """Run until interrupted. A frame that could not be written comes again, under the same name."""
    for frame in framedb.consume(sources, group="recorder", keep_last=3000):
        if frame.dropped:
            print(f"{frame.source}: {frame.dropped} frames were lost before {frame.id}", file=sys.stderr)

        if frame.format == "bgr24":  # a camera's raw pixels, which no viewer opens
            Path(directory, f"{frame.id}.jpeg").write_bytes(frame.jpeg())
        else:
            Path(directory, f"{frame.id}.{frame.format or 'data'}").write_bytes(frame.data)


if __name__ == "__main__":
    main(*sys.argv[1:])
