"""A job's decoder beside that of `framedb ingest`. The files are the odd ones of internal/cameras/video's tests."""

from __future__ import annotations

import itertools
import json
import pickle
import struct
import subprocess
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from agents import ROOT, Agent, program
from test_image_files import HEIC
from videos import B_FRAMES, H265, NOISE, OPEN_GOP, ffmpeg, make, number

import framedb
from framedb._jobs.frames import JobFrame, read_frames
from framedb._video import decoder
from framedb._video.losses import DamagedVideoError, Loss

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


def item_of(path: Path) -> framedb.JobItem:
    data = path.read_bytes()
    fields = {"key": path.name, "size": len(data), "bucket": "b", "checksum": "", "inline": True}
    return framedb.JobItem(None, fields, data)  # type: ignore[arg-type]


def frames_of(path: Path, fps: float = 0, size: str = "") -> list[JobFrame]:
    return list(read_frames(item_of(path), fps, size))


def frames_and_losses(path: Path, fps: float) -> tuple[list[JobFrame], Sequence[Loss]]:
    frames: list[JobFrame] = []
    with pytest.raises(DamagedVideoError) as damaged:
        frames.extend(read_frames(item_of(path), fps, ""))
    return frames, damaged.value.losses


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
            first.setdefault(int(frame.position * fps + 0.001 * max(fps, 1)), frame)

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
        with pytest.raises(framedb.Error, match=r"no video track|neither a video|cut off|damaged|playlist|is empty"):
            frames_of(path)


@pytest.mark.parametrize(
    ("name", "options"),
    [("v.mp4", ""), ("v.mp4", OPEN_GOP), ("v.mkv", B_FRAMES), ("v.ts", ""), ("v.ts", B_FRAMES)],
    ids=["mp4", "open-mp4", "b-mkv", "ts", "b-ts"],
)
def test_damage_costs_only_its_own_frames(tmp_path: Path, name: str, options: str) -> None:
    path = make(tmp_path / name, f"-movflags +faststart {options}", NOISE, frames=150)
    whole, good = path.read_bytes(), {frame.position: frame.data for frame in frames_of(path)}

    middle = len(whole) * 5 // 12 // 188 * 188
    path.write_bytes(
        whole[:middle] + bytes(len(whole) // 30 // 188 * 188) + whole[middle + len(whole) // 30 // 188 * 188 :]
    )
    for fps in 0, 5:
        frames, (loss,) = frames_and_losses(path, fps)
        assert all(frame.data == good[frame.position] for frame in frames)
        assert 1.9 <= loss.start < loss.end <= 4
        assert [frame.position for frame in frames if frame.restarted] == [pytest.approx(loss.end)]
        assert [frame.number for frame in frames] == list(range(len(frames)))

        wanted = [p for p in list(good)[:: 5 if fps else 1] if not loss.start - 0.2 < p < loss.end]
        assert set(wanted) <= {frame.position for frame in frames}

    path.write_bytes(whole[: len(whole) * 5 // 6])
    frames, (loss,) = frames_and_losses(path, 0)
    assert (loss.end, len(frames) >= 110) == (None, True)
    assert all(frame.data == good[frame.position] for frame in frames)


def test_alpha_channel_of_vp9_is_no_damage(tmp_path: Path) -> None:
    source = "nullsrc=s=64x64:r=25:d=0.4,format=yuva420p,geq=lum=128:a=random(0)*255,setpts='PTS+floor(N/3)*5'"
    options = "-fps_mode passthrough -c:v libvpx-vp9 -deadline realtime -cpu-used 8 -crf 4 -b:v 0"
    ffmpeg("-f", "lavfi", "-i", source, *options.split(), tmp_path / "v.webm")
    assert len(frames_of(tmp_path / "v.webm")) == 10


def test_heic_is_read_by_the_decoder_of_images(tmp_path: Path) -> None:
    (path := tmp_path / "photo.heic").write_bytes(HEIC)
    (frame,) = frames_of(path, 1)
    assert np.array_equal(frame.numpy(), item_of(path).numpy())


def test_raw_mjpeg_is_a_video(tmp_path: Path) -> None:
    path = make(tmp_path / "v.mjpeg", "-c:v mjpeg -strict unofficial", frames=10)
    assert [number(frame.numpy()) for frame in frames_of(path)] == list(range(10))
    assert len(frames_of(path.rename(tmp_path / "photo.jpg"))) == 1


def test_rate_selects_the_frames_of_the_shared_cases() -> None:
    for case in json.loads((ROOT / "client/testdata/frame_rates.json").read_text())["cases"]:
        rate, ticks = decoder.Rate(case["fps"]), case["ticks_per_second"]
        slots = [rate.slot_of(round(n * ticks / case["rate"]) / ticks) for n in range(case["frames"])]

        wanted = itertools.accumulate(itertools.cycle(case["steps"]), initial=0)
        assert sorted(map(slots.index, set(slots))) == list(itertools.takewhile(case["frames"].__gt__, wanted)), case


def test_matroska_gives_all_frames_at_its_own_rate(tmp_path: Path) -> None:
    ffmpeg("-f", "lavfi", "-i", "color=s=16x16:r=30:d=1", "-c:v", "libx264", tmp_path / "v.mkv")
    for fps, step in (30, 1), (15, 2):
        assert [round(30 * frame.position) for frame in frames_of(tmp_path / "v.mkv", fps)] == list(range(0, 30, step))
