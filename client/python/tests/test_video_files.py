"""A job's decoder beside that of `framedb ingest`. The files are the odd ones of internal/video's tests."""

from __future__ import annotations

import pickle
import struct
import subprocess
from collections import defaultdict
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from agents import Agent, program
from videos import B_FRAMES, H265, NOISE, OPEN_GOP, ffmpeg, make, number

import framedb
from framedb._jobs.frames import JobFrame, read_frames
from framedb._video import decoder

HDR = "-pix_fmt yuv420p10le -color_primaries bt2020 -colorspace bt2020nc -color_trc "
ENCODED = {
    "plain.mp4": ("", "null"),
    "b-frames.mp4": (B_FRAMES, "null"),
    "b-frames.avi": (B_FRAMES, "null"),
    "open.ts": (OPEN_GOP, "null"),
    "refresh.mp4": ("-x264-params intra-refresh=1", "null"),
    "h265.mp4": (H265, "null"),
    "pauses.mp4": ("-use_editlist 0", "setpts='PTS+floor(N/10)*20'"),
    "jump.mkv": ("", "setpts='PTS+gte(N,25)*600/TB'"),
    "repeats.mkv": (r"-bsf:v setts=ts='if(between(N\,10\,12)\,PREV_OUTPTS\,PTS)'", "null"),
    "stray.mkv": (r"-bsf:v setts=pts='if(eq(N\,10)\,PTS+3600/TB\,PTS)'", "null"),
    "late.mkv": ("-output_ts_offset 10", "null"),
    "hlg.mp4": (HDR + "arib-std-b67", "lutyuv=y=val*0.7:u=120,setparams=color_trc=arib-std-b67"),
    "pq.mp4": (HDR + "smpte2084", "lutyuv=y=val*0.6:u=120,setparams=color_trc=smpte2084"),
    "animation.gif": ("-c:v gif", "null"),
}
MATRICES = {"turned.mp4": ("transpose=cclock", (0, 1, 0, -1, 0)), "mirrored.mp4": ("hflip", (-1, 0, 0, 0, 1))}


@pytest.fixture(scope="module")
def odd(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder, parts = tmp_path_factory.mktemp("odd"), tmp_path_factory.mktemp("parts")
    for name, (options, filters) in ENCODED.items():
        make(folder / name, options, filters)

    for name, (filters, matrix) in MATRICES.items():
        data = bytearray(make(folder / name, "", filters).read_bytes())
        struct.pack_into(">5i", data, data.rindex(b"tkhd") + 44, *(n << 16 for n in matrix))
        (folder / name).write_bytes(data)

    plain = folder / "plain.mp4"
    ffmpeg("-ss", 0.4, "-i", plain, "-c", "copy", folder / "edit-list.mp4")
    ffmpeg("-i", plain, "-ss", 0.2, "-c", "copy", "-copyinkf", folder / "no-keyframe-first.ts")
    ffmpeg("-i", plain, "-f", "lavfi", "-i", "sine=d=5:r=8000", "-c:v", "copy", folder / "longer-sound.mp4")
    for name in "joined.ts", "joined.h264":
        halves = make(parts / f"a{name}", frames=25), make(parts / f"b{name}", "", "scale=320:240", 25, first=25)
        (folder / name).write_bytes(b"".join(half.read_bytes() for half in halves))
    return folder


def frames_of(path: Path, fps: float = 0, size: str = "") -> list[JobFrame]:
    data = path.read_bytes()
    fields = {"key": path.name, "size": len(data), "bucket": "b", "checksum": "", "inline": True}
    return list(read_frames(framedb.JobItem(None, fields, data), fps, size))  # type: ignore[arg-type]


@pytest.mark.slow
def test_video_gives_the_frames_of_ingest(agent: Agent, db: framedb.FrameDB, source: str, odd: Path) -> None:
    ingested: dict[str, list[Any]] = defaultdict(list)
    with db.consume(source, group="same", until_end=True) as consumer:
        command = [program(), "ingest", "--source", source, "--pixels", "bgr24", "--wait-for", "same", odd]
        with subprocess.Popen(command) as ingest:
            for frame in consumer:
                ingested[Path(frame.meta["file"]).name].append((frame.position, frame.numpy()))
    assert (ingest.returncode, sorted(ingested)) == (0, sorted(path.name for path in odd.iterdir()))

    for name, wanted in ingested.items():
        got = frames_of(odd / name)
        assert [number(frame.numpy()) for frame in got] == [number(picture) for _, picture in wanted], name
        positions = [position - wanted[0][0] for position, _ in wanted]
        assert [frame.position for frame in got] == pytest.approx(positions, abs=0.002), name
        assert np.abs(got[-1].numpy().astype(int) - wanted[-1][1]).mean() < 3, name


@pytest.mark.parametrize("fps", [0.4, 1, 7])
@pytest.mark.slow
def test_video_gives_the_first_frame_of_each_interval(odd: Path, fps: float) -> None:
    for path in odd.iterdir():
        first: dict[int, Any] = {}
        for frame in frames_of(path):
            first.setdefault(int(frame.position * fps + 0.001), frame)

        got = frames_of(path, fps)
        assert [frame.position for frame in got] == [frame.position for frame in first.values()], path.name
        assert [frame.data for frame in got] == [frame.data for frame in first.values()], path.name


@pytest.mark.slow
def test_video_is_decoded_only_as_far_as_needed(odd: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fed, feed = [], decoder._Decoder._feed
    monkeypatch.setattr(decoder._Decoder, "_feed", lambda self, packet: fed.append(packet) or feed(self, packet))
    assert [number(frame.numpy()) for frame in frames_of(odd / "b-frames.mp4", 1)] == [0, 25]
    assert sum(packet is not None for packet in fed) == 2


@pytest.mark.slow
def test_video_frame_is_scaled_upright_and_can_be_pickled(odd: Path) -> None:
    frame = frames_of(odd / "turned.mp4", 1, "64x32")[1]
    frame.numpy()[:] = 0
    for copy in frame, pickle.loads(pickle.dumps(frame)):
        assert (copy.size, copy.image().size, number(copy.numpy()), copy.position) == ("64x32", (64, 32), 25, 1)


@pytest.mark.parametrize("name", ["v.mkv", "v.avi"])
def test_video_with_tags_that_are_not_utf8_is_read(tmp_path: Path, name: str) -> None:
    path = make(tmp_path / name, "-metadata title=Gruesse -metadata:s:v title=Gruesse", frames=3)
    data = path.read_bytes()
    assert data.count(b"Gruesse") == 2

    path.write_bytes(data.replace(b"Gruesse", "Grüße!!".encode("latin-1")))
    assert [number(frame.numpy()) for frame in frames_of(path)] == [0, 1, 2]


@pytest.mark.parametrize("name", ["v.mp4", "v.mkv", "v.ts", "v.avi", "v.flv"])
def test_video_that_is_damaged_or_cut_off_fails(tmp_path: Path, name: str) -> None:
    path = make(tmp_path / name, "-movflags +faststart", NOISE, frames=100)
    whole = path.read_bytes()
    assert len(frames_of(path)) == 100

    start, end = (len(whole) * fifths // 5 // 188 * 188 for fifths in (2, 3))
    broken = [whole[:start] + bytes(end - start) + whole[end:], whole[: end + 100], whole[:start] + whole[end:]]
    for data in broken:
        path.write_bytes(data)
        for fps in 0, 1:
            with pytest.raises(framedb.Error, match=r"the video is (damaged near|cut off: it ends at) [0-3]\.\d s"):
                frames_of(path, fps)


@pytest.mark.slow
def test_video_that_is_none_fails(odd: Path, tmp_path: Path) -> None:
    ffmpeg("-f", "lavfi", "-i", "sine=d=1:r=8000", tmp_path / "sound.mp4")
    gif = (odd / "animation.gif").read_bytes()
    (tmp_path / "cut.gif").write_bytes(gif[: len(gif) // 2])
    (tmp_path / "empty.mkv").write_bytes(b"")
    (tmp_path / "text.avi").write_text("hello, world\n")
    (tmp_path / "list.mp4").write_text(f"ffconcat version 1.0\nfile {odd / 'plain.mp4'}\n")

    for path in tmp_path.iterdir():
        with pytest.raises(framedb.Error, match=r"no video track|neither a video|cut off|damaged|playlist"):
            frames_of(path)
