"""Jobs on s3://. test_job_s3.py runs these tests in a network of their own. Only `test_url_*` do without MinIO."""

from __future__ import annotations

import contextlib
import gc
import json
import os
import pickle
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import videos
from agents import eventually, program
from boto3.s3.transfer import TransferConfig
from jobs import results_so_far
from s3_servers import ACCESS, REGION, ROLE, SECRET, STS, Lake, agent_as_lake, minio, named_agent

import framedb

Shell = Callable[..., None]
KEYS = {"AWS_ACCESS_KEY_ID": ACCESS, "AWS_SECRET_ACCESS_KEY": SECRET}
DOCS = {"a b+ü%41.txt": b"one", "d/large.txt": b"word " * 300_000}
WORDS = {"a b+ü%41.txt": 1, "d/large.txt": 300_000}


def words(item: framedb.JobItem) -> int:
    return len(item.text().split())


def command(*arguments: str) -> str:
    return subprocess.run([program(), *arguments], stdout=subprocess.PIPE, text=True, check=True).stdout


def command_lines() -> dict[int, bytes]:
    """Return those of all processes in this network."""
    lines = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "ns/net").samefile("/proc/self/ns/net"):
                lines[int(process.name)] = (process / "cmdline").read_bytes()
    return lines


def lenders() -> list[int]:
    gc.collect()
    return [pid for pid, line in command_lines().items() if b"job\0lend-keys" in line]


@pytest.fixture(scope="module")
def home() -> Iterator[Path]:
    assert not Path("/proc/net/route").read_text().splitlines()[1:], "run test_job_s3.py, which cuts the network"

    with tempfile.TemporaryDirectory(dir="/tmp") as name:  # short, so that the sockets are in it
        home = Path(name).resolve()
        (home / "framedb").symlink_to(Path(program()).resolve())
        os.environ.update(HOME=name, XDG_DATA_HOME=f"{name}/data", PATH=f"{name}:{os.environ['PATH']}")
        os.environ.pop("FRAMEDB_ADDR", None)
        os.environ.pop("FRAMEDB_SOCKET", None)
        yield home
        command("agent", "stop")


@pytest.fixture(scope="module")
def lake(home: Path) -> Iterator[Lake]:
    """After all tests, no file of the personal agent has a secret."""
    with minio(home / "minio") if os.environ["FRAMEDB_TEST_S3_SERVER"] == "minio" else agent_as_lake() as lake:
        yield lake

    command("agent", "stop")
    for file in (home / "data").rglob("*"):
        data = file.read_bytes() if file.is_file() and file.parent.name != "bin" else b""
        assert not any(secret.encode() in data for secret in lake.secrets), file


@pytest.fixture
def db(home: Path) -> Iterator[framedb.FrameDB]:
    with framedb.connect("personal", retry_for=120) as db:
        yield db


@pytest.fixture
def sts(lake: Lake) -> Iterator[STS]:
    with STS(lake) as sts:
        yield sts


@pytest.fixture
def shell(lake: Lake, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Shell:
    """Replace the AWS configuration file and variables."""

    def replace(config: str = "", **env: str) -> None:
        monkeypatch.undo()
        (tmp_path / "config").write_text(config)
        usual = {"AWS_ENDPOINT_URL": f"http://{lake.host}", "AWS_CONFIG_FILE": str(tmp_path / "config")}
        for name, value in (usual | env).items():
            monkeypatch.setenv(name, value)

    replace(**KEYS)
    return replace


@pytest.fixture
def identity(sts: STS, tmp_path: Path) -> dict[str, str]:
    token = tmp_path / "token"
    token.write_text("the token of a service account")
    return {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(token), "AWS_ENDPOINT_URL_STS": sts.url}


def profile(name: str, keys: dict[str, str]) -> str:
    lines = "aws_access_key_id={AccessKeyId}\naws_secret_access_key={SecretAccessKey}\naws_session_token={SessionToken}"
    return f"[profile {name}]\n{lines.format(**keys)}\n"


def test_url_is_a_job_whose_results_outlast_the_credentials(
    lake: Lake, shell: Shell, caplog: pytest.LogCaptureFixture
) -> None:
    url = lake.put("docs", DOCS)
    with framedb.connect(retry_for=120) as db:
        assert {item.key: words(item) for item in db.job(url, "words").sample()} == WORDS

        job = db.job(url.rstrip("/"), "words")
        assert (job.run(words).stored, job.directory) == (2, url)
        later = db.job(job, "again")
        later.run(lambda item: words(item.source))
        assert dict(later.results()) == WORDS
        assert not any(SECRET.encode() in data for data in (pickle.dumps(job), *command_lines().values()))

        del job, later
        eventually(lambda: not lenders(), "a child has outlived its job")
        shell()
        job = db.job(url, "words")
        assert dict(job.results()) == WORDS
        assert caplog.text.count("no AWS credentials") == 1
        with pytest.raises(framedb.PermissionDeniedError, match="set AWS_PROFILE"):
            job.run(words)


def test_url_keeps_the_variables_of_its_job_and_tries_the_login_at_each_run(
    lake: Lake, shell: Shell, db: framedb.FrameDB, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    login = tmp_path / "credentials"
    shell(AWS_SHARED_CREDENTIALS_FILE=str(login))
    job = db.job(lake.put("login", {"a": b"one"}), "words")
    shell(AWS_ENDPOINT_URL="http://127.0.0.1:1")
    with pytest.raises(framedb.PermissionDeniedError):
        job.run(words)

    login.write_text(f"[default]\naws_access_key_id={ACCESS}\naws_secret_access_key={SECRET}\n")
    job.run(words)
    with pytest.raises(framedb.ConflictError, match=f"the job is on {lake.host}"):
        pickle.loads(pickle.dumps(job._s3)).connect(reads_inputs=True)

    login.unlink()
    monkeypatch.setattr("framedb._jobs.s3._RECENT", 0)
    with pytest.raises(framedb.PermissionDeniedError):
        job.run(words)

    assert job._s3
    assert job._s3._loan
    assert job._s3._loan.is_running(), "a run in another thread has lost its credentials"


def test_url_outlasts_the_agent_and_signals_to_the_child(lake: Lake, shell: Shell, db: framedb.FrameDB) -> None:
    job, calls = db.job(lake.put("restart", DOCS), "words"), []

    def disturb(item: framedb.JobItem) -> int:
        calls.append(item.key)
        if len(calls) == 1:
            assert job._s3
            assert job._s3._loan
            job._s3._loan._child.send_signal(signal.SIGINT)
            command("agent", "stop")
        return words(item)

    assert job.run(disturb).done == 2

    command("agent", "stop")
    lake.put("restart", {"d/large.txt": b"changed"})
    assert len(list(job.results())) == 1


def test_url_run_replaces_a_killed_child(lake: Lake, shell: Shell, db: framedb.FrameDB) -> None:
    job, calls = db.job(lake.put("killed", DOCS), "words"), []

    def kill_child(item: framedb.JobItem) -> int:
        calls.append(item.key)
        if len(calls) == 1:
            assert job._s3
            assert job._s3._loan
            job._s3._loan._child.kill()
            job._s3._loan._child.wait()
        return words(item)

    job.run(kill_child, prefetch=False)
    assert dict(job.results()) == WORDS


def test_url_loan_ends_with_a_killed_program_that_has_forked(lake: Lake, shell: Shell) -> None:
    source = f"""import framedb, os, sys
job = framedb.job({lake.put("forks", DOCS)!r}, "words")
job.sample()
os.kill(os.getpid(), 9) if os.fork() else sys.stdin.read()
"""
    before = set(lenders())
    with subprocess.Popen([sys.executable, "-c", source], stdin=subprocess.PIPE) as killed:
        assert killed.wait() == -signal.SIGKILL
        eventually(lambda: set(lenders()) <= before, "the child has outlived its parent")


def test_url_with_checkpoints_is_read_on_a_temporary_agent_and_without_credentials(
    lake: Lake, shell: Shell, db: framedb.FrameDB, tmp_path: Path
) -> None:
    url, root = lake.put("saved", DOCS), str(tmp_path / "checkpoints")
    db.job(url, "words", checkpoint_dir=root).run(words)

    source = f"import framedb; assert dict(framedb.job({url!r}, 'words', checkpoint_dir={root!r}).results()) == {WORDS}"
    without_home = os.environ | {"XDG_DATA_HOME": str(tmp_path / "config")}  # a file
    subprocess.run([sys.executable, "-c", source], env=without_home, check=True)

    lake.put("saved", {"new.txt": b"left"})
    db.job(url, "words").sample()
    eventually(lambda: not lenders(), "a child has outlived its job")
    shell()
    assert dict(results_so_far(db.job(url, "words", checkpoint_dir=root))) == WORDS


def test_url_shares_its_checkpoints_with_another_prefix(
    lake: Lake, shell: Shell, db: framedb.FrameDB, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    def run(job: framedb.Job) -> list[str]:
        calls: list[str] = []
        job.run(lambda row: calls.append(row["image"]), keep_results=True)
        return calls

    urls = lake.put("train", {"a.csv": b"image,n\na,1\nb,1\n"}), lake.put("test", {"a.csv": b"image,n\na,1\nc,1\n"})
    train, test = (db.job(url, "captions", rows=True, checkpoint_dir=tmp_path / "checkpoints") for url in urls)
    assert (run(train), run(test)) == (["a", "b"], ["c"])
    assert caplog.text.count("equal rows in the folder 's3://") == 1

    test.redo(all=True)
    assert (run(test), run(train)) == (["a", "c"], [])


def test_url_tells_checkpoints_which_keys_exist(lake: Lake, shell: Shell, db: framedb.FrameDB, tmp_path: Path) -> None:
    job = db.job(lake.put("present", {"a": b"one"}), "words", checkpoint_dir=tmp_path / "checkpoints")
    job.run(words)

    checkpoints = job._checkpoints()
    assert checkpoints
    assert list(map(checkpoints.agent.presence(), "ab")) == [True, False]


def test_url_gives_a_table_back_with_its_inputs(lake: Lake, shell: Shell, db: framedb.FrameDB, tmp_path: Path) -> None:
    url = lake.put("tables", {"t.csv": b"text,id\none,1\n"})
    db.job(url, "upper", rows=True).run(lambda row: {"upper": row["text"].upper()})
    eventually(lambda: not lenders(), "a child has outlived its job")

    db.job(url, "upper", rows=True).export(tmp_path / "out.jsonl", inputs=True)
    assert json.loads((tmp_path / "out.jsonl").read_text()).items() >= {("text", "one"), ("upper", "ONE")}


def test_url_results_need_their_endpoint_but_no_profile(lake: Lake, shell: Shell, db: framedb.FrameDB) -> None:
    url = lake.put("orphaned", DOCS)
    db.job(url, "words").run(words)

    for source, env in ((url, {}), (f"s3://lake@{lake.host}/orphaned/", {"AWS_ENDPOINT_URL": ""})):
        shell(AWS_PROFILE="deleted", **env)
        assert dict(db.job(source, "words").results()) == WORDS
        assert "d/large.txt" in command("job", "results", source, "words")
        with pytest.raises(framedb.PermissionDeniedError, match="check AWS_PROFILE"):
            db.job(source, "words").run(words)

    with pytest.raises(framedb.PermissionDeniedError, match=r"check AWS_PROFILE.*name their endpoint"):
        db.job(url, "words").status()


def test_url_has_other_results_on_http_than_on_https(shell: Shell, db: framedb.FrameDB) -> None:
    for scheme, server in (("http", "127.0.0.1:80"), ("https", "127.0.0.1")):
        shell(AWS_ENDPOINT_URL=f"{scheme}://127.0.0.1")  # without credentials, nothing connects
        with pytest.raises(framedb.NotFoundError, match=f"at {server}: "):
            db.job("s3://lake/ports/", "words").status()


def test_url_and_anonymous_are_checked(db: framedb.FrameDB, shell: Shell) -> None:
    with pytest.raises(framedb.InvalidArgumentError, match="without credentials") as refused:
        db.job(f"s3://{ACCESS}:{SECRET}@lake/", "words")
    assert SECRET not in str(refused.value)

    with pytest.raises(framedb.InvalidArgumentError, match="anonymous"):
        db.job(".", "words", anonymous=True)
    with pytest.raises(framedb.NotFoundError, match="no job has run on s3://lake/new/"):
        db.job("s3://lake/new", "words").status()


def test_chain_has_profiles_processes_and_roles(
    lake: Lake, shell: Shell, db: framedb.FrameDB, identity: dict[str, str], sts: STS, tmp_path: Path
) -> None:
    (tmp_path / "printed").write_text(json.dumps({"Version": 1, **lake.issue()}))
    config = profile("plain", lake.issue())
    config += f"[profile process]\ncredential_process=cat {tmp_path}/printed\n"
    config += f"[profile role]\nrole_arn={ROLE}\nsource_profile=plain\n"

    for name in ("plain", "process", "role", "identity"):
        shell(config, **identity if name == "identity" else {"AWS_PROFILE": name, "AWS_ENDPOINT_URL_STS": sts.url})
        job = db.job(lake.put(name, DOCS), "words")
        job.run(words)
        assert dict(job.results()) == WORDS
    assert len(sts.ends) >= 2


def test_chain_renews_credentials_that_expire_twice_during_a_run(
    lake: Lake, shell: Shell, db: framedb.FrameDB, identity: dict[str, str], sts: STS
) -> None:
    sts.life, calls = 6, []
    shell(AWS_ENDPOINT_URL=sts.url, **identity)

    def outlast(item: framedb.JobItem) -> int:
        calls.append(item.key)
        end = max(sts.ends.values())
        eventually(lambda: time.time() > end, "the credentials have not expired")
        return words(item)

    job = db.job(lake.put("expiring", dict.fromkeys("ab", DOCS["d/large.txt"])), "words")
    job.run(outlast, prefetch=False)
    assert (calls, dict(job.results())) == (["a", "b"], dict.fromkeys("ab", 300_000))
    assert len(sts.used) >= 3


def test_chain_that_fails_during_a_run_pauses_it(
    lake: Lake, shell: Shell, db: framedb.FrameDB, identity: dict[str, str], sts: STS
) -> None:
    sts.life = 6
    shell(AWS_ENDPOINT_URL=sts.url, **identity)
    job, expired = db.job(lake.put("paused", {"a": b"one"}), "words"), threading.Event()

    def log_out(item: framedb.JobItem) -> int:
        assert not expired.is_set(), "the call is repeated"
        sts.life = -1
        eventually(lambda: time.time() > max(sts.ends.values()), "the credentials have not expired")
        expired.set()
        return words(item)

    with ThreadPoolExecutor() as threads:
        run = threads.submit(job.run, log_out)
        try:
            eventually(lambda: expired.is_set() and "log in again" in job.status().paused, "no pause names the remedy")
        finally:
            sts.life = 3600
        assert run.result() == framedb.JobCounts(done=1, stored=1)


@pytest.mark.parametrize("source", ["s3://lake/teams/{}/", "s3://lake/teams/"])
def test_chain_serves_two_programs_with_different_profiles(lake: Lake, shell: Shell, source: str) -> None:
    text = """import framedb, sys
def wait_and_read(item):
    print("called", flush=True)
    sys.stdin.read()
    return item.text().split()[0]
job = framedb.job(sys.argv[1], sys.argv[2], include=sys.argv[2] + ".txt")
job.run(wait_and_read, prefetch=False)
print(*dict(job.results()).values())
"""
    teams, programs = ("red", "blue"), {}
    lake.put("teams", {f"{team}/{team}.txt": f"{team} ".encode() * 400_000 for team in teams})
    shell("".join(profile(team, lake.issue(f"teams/{team}/*")) for team in teams))

    with contextlib.ExitStack() as running:
        for team in teams:
            line, env = [sys.executable, "-c", text, source.format(team), team], os.environ | {"AWS_PROFILE": team}
            started = subprocess.Popen(line, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            programs[team] = running.enter_context(started)
            assert started.stdout
            assert started.stdout.readline() == "called\n"

        assert [programs[team].communicate()[0] for team in teams] == ["red\n", "blue\n"]


@contextlib.contextmanager
def waiting_run(job: framedb.Job, key: str) -> Iterator[Future[framedb.JobCounts]]:
    """Run a job in a thread, whose call for one key lasts as long as the block."""
    called, released = threading.Event(), threading.Event()

    def wait(item: framedb.JobItem) -> int:
        if item.key == key:
            called.set()
            released.wait()
        return words(item)

    with ThreadPoolExecutor() as threads:
        run = threads.submit(job.run, wait, keep_results=True)
        try:
            eventually(called.is_set, "the call has not begun")
            yield run
        finally:
            released.set()


def test_chain_of_another_program_gives_no_input(lake: Lake, shell: Shell, db: framedb.FrameDB) -> None:
    url, seen = lake.put("own", DOCS), []
    wide = db.job(url, "wide")
    wide.run(words)  # its loan and its cached copy stay

    shell(profile("narrow", lake.issue("nothing")), AWS_PROFILE="narrow")
    narrow = db.job(url, "narrow")
    with pytest.raises(framedb.Error, match="give your credentials s3:GetObject"):
        narrow.run(lambda item: seen.append(words(item)))
    assert not seen

    with pytest.raises(subprocess.CalledProcessError):
        command("job", "run", url, "command", "--", "wc", "-w")
    with pytest.raises(subprocess.CalledProcessError):
        command("--addr", "personal", "object", "get", f"{wide.bucket}/d/d/large.txt", "-")
    assert db.job(wide, "again").run(lambda item: words(item.source)).stored == 2


def test_chain_of_another_program_does_not_replace_expired_credentials(
    lake: Lake, shell: Shell, db: framedb.FrameDB, identity: dict[str, str], sts: STS
) -> None:
    shell(AWS_ENDPOINT_URL=sts.url, **identity)
    url = lake.put("revoked", {"large": DOCS["d/large.txt"]})
    (expired,) = db.job(url, "words").sample()
    sts.ends = dict.fromkeys(sts.ends, 0.0)

    valid = db.job(url, "words")
    assert valid.run(words).stored == 1
    with pytest.raises(framedb.Error, match="expired"):
        expired.read()


def test_chain_of_another_program_fails_no_input_of_a_shared_job(lake: Lake, shell: Shell, db: framedb.FrameDB) -> None:
    url = lake.put("shared", {f"{i:02}": b"one" for i in range(40)})
    with waiting_run(db.job(url, "words"), "00") as wide:
        shell(profile("narrow", lake.issue("nothing")), AWS_PROFILE="narrow")
        with pytest.raises(framedb.PermissionDeniedError, match=r"s3:GetObject.*Another program can read it"):
            db.job(url, "words").run(words, keep_results=True)
    assert wide.result() == framedb.JobCounts(done=40, stored=40)


def test_chain_of_a_later_program_retries_what_was_refused(lake: Lake, shell: Shell, db: framedb.FrameDB) -> None:
    url = lake.put("later", {"a": b"one", "b": b"two"})
    wide = db.job(url, "words")
    shell(profile("narrow", lake.issue("later/b")), AWS_PROFILE="narrow")

    with ThreadPoolExecutor() as threads, waiting_run(db.job(url, "words"), "b"):
        eventually(lambda: wide.status().failed == 1, "the refused object has not failed")
        run = threads.submit(wide.run, words, keep_results=True)
        eventually(lambda: wide.status().done == 1, "the refused object is not tried again")
    assert run.result().done == 2


@pytest.mark.parametrize("source", ["process", "sts"])
def test_chain_that_hangs_is_ended(lake: Lake, shell: Shell, db: framedb.FrameDB, tmp_path: Path, source: str) -> None:
    url, before = lake.put("hanging", DOCS), [bucket.name for bucket in db.buckets()]
    starts = tmp_path / "starts"
    config = f"[profile process]\ncredential_process=echo >>{starts} && sleep 21 | cat\n"
    config += profile("plain", lake.issue()) + f"[profile sts]\nrole_arn={ROLE}\nsource_profile=plain\n"
    remedy = "not finished within 8s: run it by hand" if source == "process" else "does not answer: check the network"

    with socket.create_server(("127.0.0.1", 0)) as silent:
        shell(config, AWS_PROFILE=source, AWS_ENDPOINT_URL_STS=f"http://127.0.0.1:{silent.getsockname()[1]}")
        with pytest.raises(framedb.UnavailableError, match=remedy):
            db.job(url, "words", checkpoint_dir=tmp_path / "checkpoints").run(words)

    assert source == "sts" or starts.read_text() == "\n"
    assert not any(line.startswith(b"sleep\0") for line in command_lines().values())
    assert [bucket.name for bucket in db.buckets()] == before
    assert not (tmp_path / "checkpoints").exists()


def test_chain_mistakes_name_their_remedy_and_create_nothing(
    lake: Lake, shell: Shell, db: framedb.FrameDB, identity: dict[str, str], sts: STS
) -> None:
    url, before = lake.put("mistakes", DOCS), [bucket.name for bucket in db.buckets()]
    sts.life = -1

    for source, env, remedy in (
        (url, {}, "no AWS credentials were found: set AWS_PROFILE"),
        (url, {"AWS_PROFILE": "unknown"}, "check AWS_PROFILE"),
        (url, KEYS | {"AWS_ACCESS_KEY_ID": "unknown"}, "does not know this access key.*check AWS_PROFILE"),
        (url, KEYS | {"AWS_SECRET_ACCESS_KEY": "wrong"}, "does not match.*check AWS_PROFILE"),
        (url, identity, "have expired: log in again"),
        ("s3://pond/", KEYS, "has no such bucket: check its name"),
        ("s3://lake/empty/", KEYS, "has no objects: check the prefix"),
    ):
        shell(**env)
        with pytest.raises(framedb.Error, match=remedy):
            db.job(source, "words").run(words)
    assert [bucket.name for bucket in db.buckets()] == before


def test_chain_is_left_out_for_a_public_bucket(lake: Lake, shell: Shell, db: framedb.FrameDB) -> None:
    shell()
    lake.s3.create_bucket(Bucket="public")
    lake.s3.put_object(Bucket="public", Key="a.txt", Body=b"one")
    job = db.job("s3://public", "words", anonymous=True)
    with pytest.raises(framedb.PermissionDeniedError, match="is not public"):
        job.run(words)

    rights = {"Action": ["s3:ListBucket", "s3:GetObject"], "Resource": ["arn:aws:s3:::public", "arn:aws:s3:::public/*"]}
    policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", **rights}]}
    lake.s3.put_bucket_policy(Bucket="public", Policy=json.dumps(policy))
    assert job.run(words).stored == 1


def test_chain_serves_the_origins_stores_and_backups_of_a_server(
    lake: Lake, shell: Shell, identity: dict[str, str], tmp_path: Path
) -> None:
    place = {"name": "lake", "endpoint": lake.host, "bucket": "lake", "insecure": True, "credentials": "aws"}
    prefixes = {"origins": "served", "stores": "written/store", "backup_targets": "written/backups"}
    config = tmp_path / "agent.yaml"
    config.write_text(json.dumps({key: [place | {"prefix": prefix}] for key, prefix in prefixes.items()}))

    shell(AWS_REGION=REGION, **identity)
    with named_agent(FRAMEDB_CONFIG=str(config)) as agent, framedb.connect(agent.addr, retry_for=120) as db:
        shell(**KEYS)
        with pytest.raises(framedb.InvalidArgumentError, match="is not below an origin"):
            db.job(lake.put("private", DOCS), "words").run(words)

        shell()
        job = db.job(lake.put("served/docs", DOCS), "words")
        job.run(words)
        assert dict(job.results()) == WORDS
        assert '"key":"d/large.txt"' in agent.run("job", "results", job.directory, "words")

        (tmp_path / "large").write_bytes(DOCS["d/large.txt"])
        agent.run("bucket", "create", "stored", "--store", "lake")
        agent.run("object", "put", "stored/large", str(tmp_path / "large"))
        agent.run("backup", "create", "stored", "--target", "lake")
        assert not any(secret in (agent.dir / "log").read_text() for secret in lake.secrets)

    for prefix in prefixes.values():
        assert lake.s3.list_objects_v2(Bucket="lake", Prefix=prefix)["KeyCount"] > 1


def data_set(kind: str, tmp_path: Path) -> tuple[dict[str, bytes], dict[str, Any], Callable[[Any], Any]]:
    """Return the files, the options and the function of a job."""
    if kind == "rows":
        return {"t.csv": b"text\none\ntwo\n"}, {"rows": True}, lambda row: row["text"]
    if kind == "frames":
        return {"v.mp4": videos.make(tmp_path / "v.mp4").read_bytes()}, {"fps": 1}, lambda frame: frame.position
    return DOCS, {}, words


@pytest.mark.parametrize("kind", ["files", "streamed", "rows", "frames"])
@pytest.mark.parametrize("copy", ["multipart", "download"])
def test_copy_repeats_no_call(
    lake: Lake, shell: Shell, db: framedb.FrameDB, tmp_path: Path, kind: str, copy: str
) -> None:
    files, options, function = data_set(kind, tmp_path)
    source, calls = lake.put(f"{copy}-{kind}", files), []
    if copy == "download":
        options["checkpoint_dir"] = tmp_path / "checkpoints"

    def run(source: str | Path) -> Any:
        job = db.job(source, "copied", **options)
        job.run(lambda given: calls.append(1) or function(given), prefetch=kind != "streamed")
        return job.table().to_pylist()

    first = run(source)
    for name in files:
        stored, file = {"Bucket": "lake", "Key": f"{copy}-{kind}/{name}"}, tmp_path / "download" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        lake.s3.download_file(Filename=str(file), **stored)
        lake.s3.copy(dict(stored), Config=TransferConfig(multipart_threshold=1), **stored)
        assert lake.s3.head_object(**stored)["ETag"].endswith('-1"')

    assert run(tmp_path / "download" if copy == "download" else source) == first
    assert len(calls) == len(first) == 2
