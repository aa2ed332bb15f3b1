"""Downloads to links, devices, pipes and descriptors. Each lies in a temporary folder, so a fault harms nothing."""

from __future__ import annotations

import errno
import os
import socket
import stat
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import framedb

KEY, CONTENT = "destination/object", bytes(range(256)) * 1024  # more than a pipe holds
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes devices and other users' links")


@pytest.fixture
def objects(db: framedb.FrameDB) -> framedb.Objects:
    objects = db.objects("alpha")
    objects.put(KEY, CONTENT)
    return objects


def names(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


def interrupt(*_: object) -> None:
    raise InterruptedError


@needs_root
def test_download_writes_into_a_device(objects: framedb.Objects, tmp_path: Path) -> None:
    null, full = tmp_path / "null", tmp_path / "full"
    os.mknod(null, stat.S_IFCHR | 0o666, os.makedev(1, 3))
    os.mknod(full, stat.S_IFCHR | 0o666, os.makedev(1, 7))

    objects.download(KEY, null)
    assert null.is_char_device()

    with pytest.raises(framedb.NotFoundError):
        objects.download("destination/none", null)
    with pytest.raises(OSError, match=os.strerror(errno.ENOSPC)):
        objects.download(KEY, full)
    assert null.is_char_device()
    assert full.is_char_device()
    assert names(tmp_path) == ["full", "null"]


def test_download_writes_into_a_pipe(objects: framedb.Objects, tmp_path: Path) -> None:
    os.mkfifo(pipe := tmp_path / "pipe")

    # Holding both ends lets the reader end whatever the download does.
    with pipe.open("r+b", buffering=0) as both, pipe.open("rb") as reader, ThreadPoolExecutor() as pool:
        received = pool.submit(reader.read)
        with both:
            objects.download(KEY, pipe)
        assert received.result() == CONTENT
    assert pipe.is_fifo()


@pytest.mark.parametrize("former", [b"former", None])
def test_download_follows_links(objects: framedb.Objects, tmp_path: Path, former: bytes | None) -> None:
    (tmp_path / "real" / "deep").mkdir(parents=True)
    (tmp_path / "short").symlink_to("real/deep")
    (tmp_path / "short" / "second").symlink_to("../file")  # in real, although its path suggests tmp_path
    (link := tmp_path / "first").symlink_to("short/second")
    file = tmp_path / "real" / "file"
    if former:
        file.write_bytes(former)

    with pytest.raises(InterruptedError):
        objects.download(KEY, link, progress=interrupt)
    assert (file.read_bytes() if file.exists() else None) == former

    objects.download(KEY, link)
    assert link.is_symlink()
    assert file.read_bytes() == CONTENT
    assert names(file.parent) == ["deep", "file"]


def test_download_replaces_a_file_in_one_step(objects: framedb.Objects, tmp_path: Path) -> None:
    (file := tmp_path / "file").write_bytes(b"former")
    with file.open("rb") as reader:
        objects.download(KEY, file)
        assert reader.read() == b"former"
    assert file.read_bytes() == CONTENT


def test_download_refuses_a_loop_of_links(objects: framedb.Objects, tmp_path: Path) -> None:
    (link := tmp_path / "loop").symlink_to("loop")
    with pytest.raises(OSError, match=os.strerror(errno.ELOOP)):
        objects.download(KEY, link)


@needs_root
def test_download_refuses_a_foreign_link_in_a_shared_folder(objects: framedb.Objects, tmp_path: Path) -> None:
    (shared := tmp_path / "shared").mkdir()
    shared.chmod(0o1777)
    (link := shared / "link").symlink_to("../file")
    os.lchown(link, 65534, 65534)

    with pytest.raises(PermissionError, match="another user's link"):
        objects.download(KEY, link)
    assert names(tmp_path) == ["shared"]


@pytest.mark.parametrize("mode", ["wb", "ab"])
def test_download_continues_a_redirected_stdout(objects: framedb.Objects, tmp_path: Path, mode: str) -> None:
    (stdout := tmp_path / "stdout").symlink_to("/proc/self/fd/1")
    program = f"""
import framedb
print("before", end="")
framedb.connect().objects("alpha").download({KEY!r}, {str(stdout)!r})
print("after", end="")
"""
    with (tmp_path / "out").open(mode, buffering=0) as out:
        out.write(b"first")
        subprocess.run([sys.executable, "-c", program], stdout=out, check=True)

    assert (tmp_path / "out").read_bytes() == b"firstbefore" + CONTENT + b"after"
    assert stdout.is_symlink()


def test_download_writes_into_the_descriptor_of_a_socket(objects: framedb.Objects, tmp_path: Path) -> None:
    objects.put("destination/small", b"small")
    ours, theirs = socket.socketpair()
    with ours, theirs:
        (link := tmp_path / "socket").symlink_to(f"/proc/self/fd/{ours.fileno()}")
        objects.download("destination/small", link)
        ours.sendall(b" and more")
        assert theirs.recv(100) == b"small and more"


def test_download_appends_to_the_descriptor_of_another_process(objects: framedb.Objects, tmp_path: Path) -> None:
    (log := tmp_path / "log").write_bytes(b"first")
    with log.open("ab") as out, subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=out) as other:
        (link := tmp_path / "stdout").symlink_to(f"/proc/{other.pid}/fd/1")
        objects.download(KEY, link)
        other.communicate(b"last")
    assert log.read_bytes() == b"first" + CONTENT + b"last"
