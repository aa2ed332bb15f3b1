"""Run a job against a mock API, and print how many calls were under way. See internal/test/bench/job_api.go."""

import json
import logging
import random
import sys
import threading
import time
from types import SimpleNamespace

import framedb

MEDIAN = 0.2  # seconds for an answer; one in 100 takes ten times as long
SPREAD = 1.0  # of the logarithm
REFUSED = 0.02


class RefusedError(Exception):
    """As the error of an HTTP client."""

    status_code = 429


class Api:
    """Allows some calls a second, and saves up at most those of one second. With 0, it refuses at random."""

    def __init__(self, allowed: int, chance: random.Random) -> None:
        self._allowed, self._chance, self._lock = allowed, chance, threading.Lock()
        self._tokens, self._filled = float(allowed), time.monotonic()
        self.requests: list[tuple[float, bool]] = []  # each with its time, and whether it was refused

    def admit(self) -> None:
        """Raise RefusedError unless a call may begin."""
        with self._lock:
            now = time.monotonic()
            self._tokens = min(self._tokens + (now - self._filled) * self._allowed, self._allowed)
            self._filled = now

            is_refused = self._tokens < 1 if self._allowed else self._chance.random() < REFUSED
            self.requests.append((now, is_refused))
            if is_refused:
                raise RefusedError("Too Many Requests")
            self._tokens -= 1


def main() -> None:
    """Run the order on stdin. Objects are left until the last of them gets its first call."""
    order, chance = SimpleNamespace(**json.load(sys.stdin)), random.Random(1)
    logging.getLogger("framedb").setLevel(logging.ERROR)  # the first refusal would be logged
    api = Api(order.allowed, chance)
    first_calls: dict[str, float] = {}
    answers: list[tuple[float, float]] = []

    def ask(item: framedb.JobItem) -> dict[str, int]:
        began = time.monotonic()
        first_calls.setdefault(item.key, began)
        api.admit()

        time.sleep(MEDIAN * chance.lognormvariate(0, SPREAD))
        answers.append((began, time.monotonic()))
        return {"bytes": len(item.read())}

    start = time.monotonic()
    counts = framedb.connect(order.addresses[0]).job(order.folder, order.name).run(ask, workers=order.threads)
    seconds, last = time.monotonic() - start, max(first_calls.values())

    busy = sum(min(ended, last) - began for began, ended in answers if began < last) / (last - start)
    repeated = len(answers) - len(first_calls)
    settled = [is_refused for at, is_refused in api.requests if at >= start + seconds / 4]
    figures = {"busy": busy, "repeated": repeated, "refused": sum(settled) / max(len(settled), 1)}
    print(json.dumps({"documents": counts.stored, "seconds": seconds, **figures}))


if __name__ == "__main__":
    main()
