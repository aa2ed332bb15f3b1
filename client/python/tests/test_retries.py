"""How long a call is retried."""

from types import SimpleNamespace

import pytest

import framedb
from framedb._transport import client


@pytest.mark.parametrize(("wait", "attempts"), [(300, 5), (90, 2), (0, 2)])
def test_requested_wait_does_not_use_up_retries(monkeypatch: pytest.MonkeyPatch, wait: int, attempts: int) -> None:
    """The first four attempts fail after a minute each."""
    clock = SimpleNamespace(now=1.0, attempts=0)

    def advance(seconds: float) -> None:
        clock.now += seconds

    def request(*_: object) -> SimpleNamespace:
        clock.attempts += 1
        if clock.attempts == 5:
            return SimpleNamespace(headers={})
        advance(60)
        raise framedb.UnavailableError("no leader", code="no_leader")

    monkeypatch.setattr(client, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=advance))
    monkeypatch.setattr(client.Client, "current", lambda _: SimpleNamespace(request=request))

    with framedb.connect("127.0.0.1:1", retry_for=10) as db:
        if attempts == 5:
            db._client.request("POST", "/v1/buckets", wait=wait)
        else:
            with pytest.raises(framedb.UnavailableError):
                db._client.request("POST", "/v1/buckets", wait=wait)
    assert clock.attempts == attempts
