"""A writer or a consumer for `make bench`, with this package, Redis Streams or iceoryx2.

internal/test/bench/pipeline.go starts these processes, and describes their argument and their messages.
"""

import ctypes
import json
import os
import struct
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

NAME = "bench"
REPORTS = 3  # the descriptor of the pipe from the consumers to the writer
REPORT = struct.Struct("qq")
MARKER = b"F"


class FrameDB:
    """FrameDB with its default options."""

    def __init__(self, role: dict[str, Any]) -> None:
        import framedb

        self.role, self.db = role, framedb.connect("unix://" + role["address"])

    def writer(self) -> Callable[[bytes], object]:
        """Return a function that stores a frame."""
        if self.role["way"] == "ingestion":
            self.db._data._password = ""  # as in a program to which the agent does not give it
        return lambda data: self.db.put(NAME, {"608x608": data})

    def frames(self, group: str, ready: Callable[[], object]) -> Iterator[Any]:
        """Yield the data of each frame."""
        with self.db.consume(NAME, group=group, keep_last=self.role["window"]) as consumer:
            ready()
            for frame in consumer:
                assert not frame.dropped
                yield frame.data


class Streams:
    """redis-py with hiredis. A consumer sends XACK together with the next XREADGROUP."""

    def __init__(self, role: dict[str, Any]) -> None:
        import redis

        self.role, self.redis = role, redis.Redis(unix_socket_path=role["address"], socket_timeout=None)

    def writer(self) -> Callable[[bytes], object]:
        """Return a function that stores a frame."""
        return lambda data: self.redis.xadd(NAME, {"data": data}, maxlen=self.role["window"], approximate=False)

    def frames(self, group: str, ready: Callable[[], object]) -> Iterator[Any]:
        """Yield the data of each frame."""
        self.redis.xgroup_create(NAME, group, mkstream=True)
        ready()
        pipe = self.redis.pipeline(transaction=False)
        while True:
            [[_, [(entry, fields)]]] = pipe.xreadgroup(group, "c", {NAME: ">"}, count=1, block=0).execute()[-1]
            yield fields[b"data"]
            pipe.xack(NAME, group, entry)


class Iceoryx2:
    """One copy into shared memory, and an event that wakes the consumers. Nothing is stored."""

    def __init__(self, role: dict[str, Any]) -> None:
        import iceoryx2 as iox

        iox.set_log_level(iox.LogLevel.Error)
        config = iox.config.default()
        config.global_cfg.root_path = iox.Path.new(role["address"])
        self.role, self.node = role, iox.NodeBuilder.new().config(config).create(iox.ServiceType.Ipc)
        name = iox.ServiceName.new(f"{NAME}-{os.getppid()}")
        samples = self.node.service_builder(name).publish_subscribe(iox.Slice[ctypes.c_uint8]).max_publishers(1)
        samples = samples.max_subscribers(role["groups"]).subscriber_max_buffer_size(role["window"])
        self.samples, self.events = samples.open_or_create(), self.node.service_builder(name).event().open_or_create()

    def writer(self) -> Callable[[bytes], object]:
        """Return a function that sends a frame."""
        publisher = self.samples.publisher_builder().initial_max_slice_len(self.role["size"]).create()
        notifier = self.events.notifier_builder().create()

        def write(data: bytes) -> None:
            sample = publisher.loan_slice_uninit(len(data))
            ctypes.memmove(sample.payload_ptr, data, len(data))
            sample.assume_init().send()
            notifier.notify()

        return write

    def frames(self, group: str, ready: Callable[[], object]) -> Iterator[Any]:
        """Yield the data of each frame."""
        subscriber, listener = self.samples.subscriber_builder().create(), self.events.listener_builder().create()
        ready()
        while True:
            listener.blocking_wait()
            while (sample := subscriber.receive()) is not None:
                yield sample.payload().as_memory_view().cast("B")
                sample.delete()


def consume(system: Any, role: dict[str, Any]) -> None:
    """Check the length and both ends of each frame, and report it."""

    def report() -> None:
        os.write(REPORTS, REPORT.pack(role["group"], time.monotonic_ns()))

    frames = system.frames(f"group-{role['group']}", report)
    for data in frames:
        if len(data) == 1:
            frames.close()
            return
        assert (len(data), data[0], data[-1]) == (role["size"], MARKER[0], MARKER[0])
        report()


def serve_commands(system: Any, role: dict[str, Any]) -> None:
    """Write frames as the lines of stdin say."""
    in_flight = [1] * role["groups"]  # the first report says that a consumer is ready

    def await_reports(limit: int) -> list[int]:
        times = []
        while max(in_flight) > limit:
            reports = os.read(REPORTS, 4096) or sys.exit("the consumers have ended")
            for group, at in REPORT.iter_unpack(reports):
                in_flight[group] -= 1
                times.append(at)
        return times

    await_reports(0)
    write, data = system.writer(), MARKER + os.urandom(role["size"] - 2) + MARKER
    for command in map(json.loads, sys.stdin):
        frames, delays, begin = 0, [], time.monotonic_ns()
        while not frames or time.monotonic_ns() - begin < command["for"]:
            start = time.monotonic_ns()
            write(data)
            frames += 1
            in_flight[:] = [n + 1 for n in in_flight]
            if command["interval"]:  # before the reports, which would wake the writer
                time.sleep(max(0, start + command["interval"] - time.monotonic_ns()) / 1e9)
                delays += [at - start for at in await_reports(0)]
            await_reports(command["window"] - 1)
        await_reports(0)
        print(json.dumps({"frames": frames, "took": time.monotonic_ns() - begin, "delays": delays}), flush=True)
    write(b"\0")


def main() -> None:
    """Act as the argument says."""
    role = json.loads(sys.argv[1])
    system = {"FrameDB": FrameDB, "Redis Streams": Streams, "iceoryx2": Iceoryx2}[role["system"]](role)
    (serve_commands if role["group"] < 0 else consume)(system, role)


if __name__ == "__main__":
    main()
