"""A spreadsheet's CSV is labelled through OpenAI's client, and comes back with a new column."""

from __future__ import annotations

import collections
import csv
import http.server
import json
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pandas as pd
import pytest
from agents import eventually
from test_directory import home, write  # noqa: F401

import framedb

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("home")]

PROGRAM = """
import framedb, openai

client = openai.OpenAI()

def llm(text):
    reply = client.chat.completions.create(model="small", messages=[{"role": "user", "content": text}])
    return reply.choices[0].message.content

job = framedb.job("./tickets.csv", "topics", rows=True)
job.run(lambda row: {"topic": llm(row["text"])}, workers=50, errors="warn")
job.export("labelled.csv", inputs=True)
"""

NOTES = ["=1+1", "+49 30 123", "-5", "@SUM(A1)", 'a "b"; c, d', "two\nlines", " Zoë 東京 ", "", "N/A", "1,50", "\t=2"]
ROWS, REFUSED = 200, "ticket 150"


class Model(http.server.ThreadingHTTPServer):
    """Answers the first half of the tickets, and the others once `is_open` is set."""

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Completion)
        self.is_open = threading.Event()
        self.asked: list[str] = []


class Completion(http.server.BaseHTTPRequestHandler):
    server: Model

    def do_POST(self) -> None:
        text = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["messages"][0]["content"]
        if int(text.split()[1]) >= ROWS // 2 and not self.server.is_open.is_set():
            self.server.is_open.wait()
            return

        self.server.asked.append(text)
        reply = {"choices": [{"message": {"role": "assistant", "content": f"={text}"}}]}
        self.send_response(400 if text == REFUSED else 200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps({"error": {"message": "too long"}} if text == REFUSED else reply).encode())

    def log_message(self, *arguments: object) -> None:
        pass


@pytest.fixture
def model(monkeypatch: pytest.MonkeyPatch) -> Iterator[Model]:
    with Model() as server:
        monkeypatch.setenv("OPENAI_BASE_URL", f"http://127.0.0.1:{server.server_port}/v1")
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        threading.Thread(target=server.serve_forever).start()
        yield server
        server.is_open.set()
        server.shutdown()


def read(name: str, delimiter: str = ",") -> pd.DataFrame:
    return pd.read_csv(name, sep=delimiter, dtype=str, keep_default_na=False)


def test_csv_is_labelled_through_a_kill(model: Model) -> None:
    with Path("tickets.csv").open("w", encoding="utf-8-sig", newline="") as file:
        rows = ([f"{n:04}", f"ticket {n}", NOTES[n % len(NOTES)]] for n in range(ROWS))
        csv.writer(file, delimiter=";").writerows([["key", "text", "=note"], *rows])
    tickets, command = read("tickets.csv", ";"), [sys.executable, "-c", PROGRAM]

    with framedb.connect() as db:
        job = db.job("./tickets.csv", "topics", rows=True)
        with subprocess.Popen(command) as program:
            try:
                eventually(lambda: len(model.asked) == ROWS // 2, "the program makes no calls")
                eventually(lambda: len(job.table(partial=True)) == ROWS // 2, "its answers are not saved")
            finally:
                program.kill()

        eventually(lambda: not job.status().workers, "the worker does not leave")
        assert job.table(inputs=True)["topic"].null_count == job.status().parts.done == ROWS // 2

        model.is_open.set()
        for _ in range(2):
            subprocess.run(command, check=True)
        job.export("plain.csv", inputs=True, escape_formulas=False)

    assert [text for text, calls in collections.Counter(model.asked).items() if calls > 1] == [REFUSED]

    plain, guarded = read("plain.csv"), read("labelled.csv")
    pd.testing.assert_frame_equal(plain.iloc[:, :3], tickets)
    assert list(plain["topic"]) == ["" if text == REFUSED else f"={text}" for text in tickets["text"]]
    assert list(plain["text"][plain["error"].str.contains("too long")]) == [REFUSED]

    assert guarded.shape == plain.shape
    cells = (*guarded, *guarded.to_numpy().flat)
    assert {cell for cell in cells if cell.lstrip().startswith(tuple("=+-@"))} == {"-5"}


def test_export_replaces_no_table_that_its_job_selects() -> None:
    for name in "in/a.csv", "in/b.csv", "far.csv":
        write(name, "key,text\n1,a\n")
    Path("in/link.csv").symlink_to("../far.csv")
    Path("alias.csv").symlink_to("in/a.csv")

    def refuses(job: framedb.Job, target: str, inputs: bool = False) -> None:
        with pytest.raises(framedb.InvalidArgumentError, match="an input of the job"):
            job.export(target, inputs=inputs)

    with framedb.connect() as db:
        whole, a, b = (db.job(source, "ask", rows=True) for source in ("./in", "./in/a.csv", "./in/b.csv"))
        whole.run(dict)
        for target in "in/a.csv", "in/link.csv", "alias.csv", "far.csv":
            refuses(whole, target)
        refuses(whole, "in/new.csv", inputs=True)
        assert [a.export("in/new.csv", inputs=True) for _ in range(2)] == [1, 1]

        b.run(dict)
        refuses(a, "in/a.csv", inputs=True)
        refuses(whole, "in/a.csv")

        db.job("./in", "ask", rows=True, include="b.*").run(dict)
        refuses(db.job("./in", "ask", rows=True, include="new.*"), "in/new.csv")
        refuses(whole, "in/a.csv")


@pytest.mark.parametrize("source", ["./in", "./in/**/*.txt"])
def test_export_replaces_no_whole_file_behind_a_symlink(source: str) -> None:
    write("in/a.txt", "a")
    Path("in/sub").mkdir()
    Path("in/sub/up").symlink_to("..")
    Path("alias").symlink_to("out")
    for link, target in ("b.txt", "far.csv"), ("c.txt", "out/a.txt.txt"), ("skipped.txt", "other.csv"):
        write(target, "original")
        Path("in/sub", link).symlink_to(f"../../{target}")

    with framedb.connect() as db:
        job = db.job(source, "upper", exclude="skipped.*")
        job.run(lambda item: item.text().upper())

        for target in "far.csv", "in/../far.csv", "out/", "alias/", "~/out/":
            with pytest.raises(framedb.InvalidArgumentError, match="an input of the job"):
                job.export(target)
        assert [Path(name).read_text() for name in ("far.csv", "out/a.txt.txt")] == ["original"] * 2

        assert [job.export(target) for target in ("other.csv", "new/", "new/", "./")] == [3] * 4


def test_name_with_a_line_break_hides_no_failure() -> None:
    for name in "in/bad", "in/good", "in/two\nlines":
        write(name, "1" if "good" in name else "x")

    with framedb.connect() as db:
        job = db.job("./in", "numbers")
        with pytest.raises(framedb.ConflictError, match=r'missed files.*1 have failed: "bad" with "ValueError'):
            job.run(lambda item: int(item.text()))
        assert [failure.key for failure in job.failures()] == ["bad"]
