"""`python -m framedb demo`."""

from __future__ import annotations

import argparse
import sys

from . import _demo
from ._errors import Error


def main() -> int:
    """Run the command line and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m framedb", description="FrameDB from Python.")
    demo = parser.add_subparsers(required=True, metavar="COMMAND").add_parser(
        "demo",
        help="write and consume test frames at a running agent",
        description="Write frames, and have two consumer groups of two programs each take them; one of the programs "
        "is killed in the middle. Exits with 1 if a frame was lost, changed or left over. "
        "FRAMEDB_ADDR names the agent; default: that of this machine.",
    )
    demo.add_argument("--source", default="demo-python", help="the source to write to; default: %(default)s")
    demo.add_argument("--frames", type=int, default=250, help="default: %(default)s")
    demo.add_argument("--fps", type=float, default=25, help="frames a second; default: %(default)s")
    demo.add_argument("--consume", help=argparse.SUPPRESS)
    demo.add_argument("--group", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.frames < 1 or args.fps <= 0:
        demo.error("--frames and --fps must be above 0")
    try:
        if args.consume:
            _demo.consume(args.consume, args.group)
            return 0
        return 0 if _demo.run(args.source, args.frames, args.fps) else 1
    except Error as e:
        sys.stderr.write(f"framedb: {e}\n")
        return 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
