"""Run a job against a mock API, and print how many calls were under way. See internal/bench/job_api.go."""

import json
import logging
import random
import sys
import time
from pathlib import Path
from types import SimpleNamespace

sys.path.insert(0, str(Path(__file__).parent / "src"))

import framedb

MEDIAN = 0.2  # seconds for an answer; one in 100 takes ten times as long
SPREAD = 1.0  # of the logarithm
REFUSED = 0.02


def main() -> None:
    """Run the order on stdin. Objects are left until the last of them gets its first call."""
    order, chance = SimpleNamespace(**json.load(sys.stdin)), random.Random(1)
    logging.getLogger("framedb").setLevel(logging.ERROR)  # the first refusal would print its traceback
    first_calls: dict[str, float] = {}
    answers: list[tuple[float, float]] = []

    def ask(item: framedb.JobItem) -> dict[str, int]:
        began = time.monotonic()
        first_calls.setdefault(item.key, began)
        if chance.random() < REFUSED:
            raise ConnectionError("429 Too Many Requests")

        time.sleep(MEDIAN * chance.lognormvariate(0, SPREAD))
        answers.append((began, time.monotonic()))
        return {"bytes": len(item.read())}

    start = time.monotonic()
    counts = framedb.connect(order.addresses[0]).job(order.folder, order.name).run(ask, workers=order.threads)
    seconds, last = time.monotonic() - start, max(first_calls.values())

    busy = sum(min(ended, last) - began for began, ended in answers if began < last) / (last - start)
    repeated = len(answers) - len(first_calls)
    print(json.dumps({"documents": counts.stored, "seconds": seconds, "busy": busy, "repeated": repeated}))


if __name__ == "__main__":
    main()
