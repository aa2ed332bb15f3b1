"""One object with rows or frames: it reads the parts that need a call, and tells the agent the outcome."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Generator, Iterable

from ..._encoding.forms import SKIPPED
from ..._errors import Error
from ..._video.losses import DamagedVideoError
from ..answers.part_answers import Answers, Saver
from ..answers.part_checkpoints import ObjectCheckpoints, OtherFolderError, PartCheckpoints
from ..answers.source_identity import source_of
from ..causes import cause_of
from ..executor.parts import Part, PartKind
from ..executor.signals import Signals
from ..inputs.read_ahead import ReadAhead
from ..item import JobItem
from ..run import Run
from ..wire import MAX_DATA, Message
from .connection import Connection, Lease
from .loop import answer_unread
from .part_counter import PartCounter
from .part_crashes import CrashMarks
from .part_failures import Failures
from .replay import MAX_REPLAYS, TOO_MANY_BREAKS, Replay, is_break

# Answers that have taken this many seconds are saved before their result. That is dropped if its file has changed.
WORTH_SAVING = 0.25

_LONGEST_SEGMENT = 600.0  # seconds
_MAX_JOINED = 64 << 10  # bytes; the agent commits a larger result alone
_MAX_GAPS = 200  # the agent keeps no more


class PartWorker:
    """For one lease. It goes through its object in passes; a further one follows a doubt, whose probes skip parts."""

    def __init__(self, run: Run, kind: PartKind, connection: Connection, lease: Lease) -> None:
        self._run, self._kind, self._connection, self._lease = run, kind, connection, lease
        self.name = lease.name
        self.item = JobItem(run.client, lease.fields, lease.data, run.prefix)
        self._may_save = "parts" in lease.fields  # not before all agents know saved parts

        self._directory: ObjectCheckpoints | None = None
        self.saver = Saver(self._send_saved)
        self.answers = Answers(kind, source_of(self.item, lease.fields, run.checkpoints is not None), self.saver)
        self.counter = PartCounter(connection, lease, self.answers)
        self.failures = Failures(kind.noun)
        self.replay = Replay(MAX_REPLAYS - run.replays[self.name] if kind.is_ordered else 0)
        self.marks = CrashMarks(connection, lease, self.answers) if lease.is_alone and kind.resumes else None

        self.error: BaseException | None = None
        """Why the object cannot go on, such as a full disk for its answers."""
        self.doubt: Message | None = None
        """The last failure, if the object was given up because no call succeeds."""
        self._parts: Generator[Part] | ReadAhead | None = None
        self.rewind()

    def load(self, signals: Signals) -> bool:
        """Read the earlier answers. False means that the object needs no call, and is answered."""
        try:
            if signals.call(self._kind.is_skipped, self.item):
                self._send({"content_type": SKIPPED}, ())
                return False
            if isinstance(self._run.checkpoints, PartCheckpoints):
                signals.call(self._restore, self._run.checkpoints)
            if self.answers.whole_video is not None:
                self._send_whole()
                return False
            if self._kind.resumes:
                with self.item._reading():
                    signals.call(self.answers.load, self.item, self._lease.fields.get("parts", {}), self._run.version)
        except Exception as e:
            self.error = e
        return True

    def _restore(self, checkpoints: PartCheckpoints) -> None:
        fields = self._lease.fields
        self._directory = checkpoints.open(fields, self._kind.calls)
        if self._directory:
            self.answers.restore(self._directory)

    def rewind(self) -> None:
        """Begin a pass. The parts of the previous one must have left the executor."""
        if self._parts:
            self._parts.close()
        self._parts, self._index = None, 0

        self.pending = 0
        """The parts that `read` has returned, and that have neither an answer nor a final failure."""
        self.has_given_last = False
        """The function gets the part before the one that is read next."""
        self.is_read = False
        self._read_error: Exception | None = None

    def may_replay(self) -> bool:
        """Report whether a replay could give the function an unbroken video."""
        return self.replay.left > 0 and not self.answers.failed()

    def needs_replay(self) -> bool:
        """Report whether the video must begin again now."""
        is_due = self.replay.is_due or (self.replay.has_lost_state and self._has_ended_pass())
        return is_due and self.may_replay()

    def _has_ended_pass(self) -> bool:
        return self.is_read and not self.pending and not self.is_lost()

    def begin_replay(self) -> None:
        """Let the next pass call the function for the answered frames too."""
        note = f"{self.item.key} begins again after a break, because the function reads `restarted`"
        self._kind.calls.warn_once("replay", note)
        self._run.replays[self.name] += 1
        self.replay.begin()

        self.saver.save()
        self.answers.replace_all()
        if self._directory:
            self._directory.is_replay = True

    def is_ready(self, read_ahead: Callable[[Generator[Part]], ReadAhead]) -> bool:
        """Read in a thread, and report whether `read` would return without waiting."""
        self._parts = self._parts or read_ahead(self._kind.read(self.item))
        return not isinstance(self._parts, ReadAhead) or self._parts.is_ready()

    def read(self) -> Part | None:
        """Read the next part, and return it if it needs a call. At the end, set `is_read`."""
        self._parts = self._parts or self._kind.read(self.item)
        try:
            part = next(self._parts)
        except Exception as e:
            self.is_read, self._read_error = True, None if isinstance(e, StopIteration) else e
            self.counter.has_seen_all = True
            return None

        if self.counter.wants_estimate:
            self.counter.estimate(self._kind, self.item)

        part.owner, part.index, part.follows = self, self._index, self.has_given_last
        self._index += 1
        self.has_given_last = self._needs_call(part)
        self.pending += self.has_given_last
        return part if self.has_given_last else None

    def _needs_call(self, part: Part) -> bool:
        try:
            is_open = self.answers.is_open(part)
        except Exception as e:  # the source cannot be read
            self.error = e
            return False

        if not is_open:
            self.item._rows_know_source |= self.answers.has_read_source
            return False

        if self.marks:
            self.marks.fault_if_killer(part)
        if part.fault:
            self.fail_part(part, {"message": part.fault}, 0)
        return not part.fault

    def add_answer(self, part: Part, reads: str, fields: bytes, began: float) -> bool:
        """Report whether the answer is kept. The function may have swallowed the error of reading its source."""
        if self._kind.is_ordered and is_break(part, self.answers.is_suspect(part)):
            self.replay.has_lost_state = True
            self.answers.withhold(part)

        try:
            if reads not in ("", "n") and (error := self.item._read_error()):
                raise error
            self.answers.add(part, reads, fields, began)
        except Exception as e:
            self.error = e
            return False

        if part.fault:
            self.fail_part(part, {"message": part.fault}, 0)
        return True

    def fail_part(self, part: Part, cause: Message, good_start: int) -> None:
        """Give a part no further call. `good_start` is that of `Health`."""
        if self.answers.has_answer(part):  # from before a replay
            self.replay.has_lost_state = True
            return

        self.answers.fail(part)
        self.failures.add(part, self._kind.describe(part), cause, good_start)

    def close(self) -> None:
        """Whatever has ended the object, such as a signal, its finished parts are saved."""
        self.saver.save()
        if self._parts:
            self._parts.close()
        if self._directory:
            self._directory.close(self.answers.restored)
        self.answers.close()
        self.item._release()
        self.error = self._read_error = None  # their tracebacks have this worker, parts, and the user's variables

    def is_lost(self) -> bool:
        return (
            self._connection.has_ended or self._connection.has_left or self._lease.is_revoked or self.error is not None
        )

    def _saves(self, lines: list[bytes]) -> list[tuple[bytes, Message]]:
        """Pass new lines to the checkpoint directory, and return the data and the fields of the agent's saves."""
        if not lines or not self._may_save or not self._kind.resumes:
            return []
        return list(self._directory.save(lines)) if self._directory else [(b"".join(lines), {})]

    def _send_saved(self, lines: list[bytes]) -> None:
        for data, fields in self._saves(lines):
            self.counter.report()
            self._connection.save(self._lease.id, data, fields)

    def _save_last(self) -> bytes:
        """Save the last answers, or return them if they go with a small result, whose commit they then share."""
        last, may_join = b"", self._lease.fields.get("parts", {}).get("with_result")
        for data, fields in self._saves(self.saver.end(WORTH_SAVING)):
            if may_join and not fields and len(data) + self.answers.size() <= _MAX_JOINED:
                last += data
            else:
                self._connection.save(self._lease.id, data, fields)
        return last

    def _send_whole(self) -> None:
        saved = self._save_last()
        answers, content_type = self.answers, self.answers.content_type()
        result = answers.result()

        if directory := self._directory:
            is_saved = self._kind.resumes or answers.whole_video is not None
            records = () if is_saved else directory.join(answers.result())
            result = directory.finish(content_type, answers.count, result, records)
        self._send({"content_type": content_type, "saved_bytes": len(saved)}, itertools.chain([saved], result))

    def conclude(self) -> None:
        """Answer the agent with a result, a partial one, a failure, or by returning the object."""
        if self._run.is_at_limit():
            self.counter.estimate(self._kind, self.item)
        self.counter.report()

        trial, failure = self._run.trial, self._failure()
        is_finished = self._has_ended_pass() and not self.needs_replay()
        if is_finished and not self._stays_broken():
            self.answers.release()  # the video is right, or a failed frame makes the next worker find the break

        if is_finished and not failure and not self.item._read_error():
            self._send_whole()
            return

        self.saver.save()
        if isinstance(self.error, OtherFolderError):
            self._fail({"message": str(self.error), "final": True, "bad_input": True})
            return
        if self.error is not None:
            self._fail({**cause_of(self.error), "outage_ms": round(1000 * self._run.limiter.outage())})
            return

        if trial and self._run.is_at_limit():
            trial.note_failure(self.item.key, failure)
            failure = None
        elif not is_finished and not self.doubt:
            self._connection.answer({"op": "return", "id": self._lease.id})
            return

        if self._may_save and self.answers.count and not self.item._read_error(verify=bool(failure)):
            self._send_partial(failure)
        else:
            self._fail(failure)

    def _stays_broken(self) -> bool:
        """Report whether each frame has an answer, but no replay is left to correct those after a break."""
        has_all = self._has_ended_pass() and not self.answers.failed()
        return has_all and self.replay.has_lost_state and not self.replay.left

    def _failure(self) -> Message | None:
        """Return the fields of the object's failure, as far as it has one by now."""
        error = self._read_error
        causes = [cause_of(error)] if error else []
        if count := self.answers.failed():
            causes.append(self.failures.cause(count))
        if self.doubt:
            causes.append(self.doubt)
        if is_broken := self._stays_broken():
            causes.append({"message": TOO_MANY_BREAKS})
        if not causes:
            return None

        is_input_at_fault = error is None or (isinstance(error, Error) and error.code == "invalid_argument")
        has_failed_calls = bool(self.doubt) or self.failures.has_failed_calls or is_broken
        return {
            "message": "; ".join(cause["message"] for cause in causes),
            "traceback": causes[-1].get("traceback", ""),
            "final": is_input_at_fault and (not self.doubt or bool(self._run.broken)),
            "bad_input": is_input_at_fault and not has_failed_calls,
            "lasting": (isinstance(error, DamagedVideoError) or self.failures.has_killer) and not has_failed_calls,
        }

    def _fail(self, failure: Message | None) -> None:
        self.item._read_error(verify=True)
        if answer_unread(self._connection, self._lease, self.item):
            return

        self._connection.answer({"op": "fail" if failure else "return", **self._about_item(), **(failure or {})})
        if failure:
            self._run.log_failure(self.item.key, failure)

    def _send_partial(self, failure: Message | None) -> None:
        partial = {"gaps": self._gaps(), "replaces": self.answers.has_saved_previous}
        fields = {"content_type": self.answers.content_type(), "partial": partial, **(failure or {})}
        self._send(fields, self.answers.result())
        if failure:
            self._run.log_failure(self.item.key, failure)

    def _gaps(self) -> list[list[float]]:
        """Return the periods of a recording's segment that have no answers."""
        if not self._run.is_on_recordings:
            return []

        error = self._read_error
        losses = error.losses if isinstance(error, DamagedVideoError) else ()
        is_read = self.is_read and (error is None or bool(losses))

        periods = [(loss.start, math.inf if loss.end is None else loss.end) for loss in losses]
        periods += [
            (start / 1000, math.inf if end is None else end / 1000) for start, end in self.answers.gaps(is_read)
        ]

        gaps: list[list[float]] = []
        for start, end in sorted(periods):
            if not gaps or (start > gaps[-1][1] and len(gaps) < _MAX_GAPS):
                gaps.append([start, start])
            gaps[-1][1] = max(gaps[-1][1], min(end, _LONGEST_SEGMENT))
        return gaps

    def _about_item(self) -> Message:
        return {"id": self._lease.id, "read_source": self.answers.has_read_source or self.answers.has_read_input}

    def _send(self, fields: Message, lines: Iterable[bytes]) -> None:
        """Send a result in pieces, of which the first has the fields."""
        head, data = {"op": "result", **self._about_item()}, bytearray()
        fields = {**fields, "functions": self.answers.functions()}
        if self._directory:
            fields["answer"] = self._directory.label(self.answers.count)

        for line in lines:
            data += line
            while len(data) > MAX_DATA:
                self._connection.answer({**head, **fields, "more": True}, bytes(data[:MAX_DATA]))
                fields = {}
                del data[:MAX_DATA]
        self._connection.answer({**head, **fields}, bytes(data))
