"""Watching a folder of a bucket."""

from __future__ import annotations

import asyncio
import contextlib
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from agents import Agent, eventually
from jobs import BUCKET

import framedb


@pytest.mark.usefixtures("job_bucket")
def test_watch_begins_with_its_call_and_resumes(db: framedb.FrameDB, prefix: str) -> None:
    inbox = db.objects(BUCKET)
    inbox.put(prefix + "old", b"")
    entries = inbox.watch(prefix)
    stored = inbox.put(prefix + "ä b+c", b"123", content_type="text/plain")

    first = next(entries)
    assert (first.key, first.size, first.checksum, first.restarted) == (stored.key, 3, stored.checksum, False)

    inbox.put(prefix + "later", b"")
    assert next(inbox.watch(prefix, after=first.cursor + "\n", existing=True)).key == prefix + "later"
    assert next(entries).key == prefix + "later"
    assert next(inbox.watch(prefix, existing=True)).key == prefix + "old"

    async def resume() -> str:
        async with inbox as awaited, contextlib.aclosing(awaited.watch(prefix, after=first.cursor)) as arriving:
            return (await anext(arriving)).key

    assert asyncio.run(resume()) == prefix + "later"
    with pytest.raises(framedb.InvalidArgumentError, match="not a cursor of the prefix"):
        inbox.watch("other/", after=first.cursor)


@pytest.mark.usefixtures("job_bucket")
def test_watch_refuses_what_it_could_never_report(db: framedb.FrameDB) -> None:
    with pytest.raises(framedb.ConflictError, match="only a bucket can be watched"):
        db.objects("alpha").watch()
    with pytest.raises(framedb.NotFoundError, match="nowhere"):
        db.objects("nowhere").watch()
    with pytest.raises(framedb.InvalidArgumentError, match="no key begins with it"):
        db.objects(BUCKET).watch("./uploads/")


@pytest.mark.slow
def test_watch_outlasts_its_agent_and_notices_another_database(caplog: pytest.LogCaptureFixture) -> None:
    agent = Agent().start()
    try:
        with framedb.connect(agent.addr, retry_for=120) as db, framedb.connect(agent.addr, retry_for=0.1) as hasty:
            db.create_bucket("inbox")
            inbox = db.objects("inbox")
            inbox.put("first", b"")
            entries = hasty.objects("inbox").watch()

            agent.end(signal.SIGKILL)
            waiter = ThreadPoolExecutor(1)
            arriving = waiter.submit(next, entries)
            try:
                eventually(lambda: "the watch of inbox/ waits" in caplog.text, "the watch does not report the outage")
            finally:
                agent.start()
                inbox.put("second", b"")
            second = arriving.result(120)
            waiter.shutdown()
            assert (second.key, second.restarted) == ("second", False)

            db.remove_bucket("inbox")
            db.create_bucket("inbox")
            inbox.put("third", b"")
            third = next(inbox.watch(after=second.cursor))
            assert (third.key, third.restarted) == ("third", True)
            assert "begins with the existing objects" in caplog.text
    finally:
        agent.remove()
