"""One picture gives one result, by every way and with every library."""

from __future__ import annotations

import contextlib
import io
import platform
import random
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import cv2
import numpy as np
import pytest
from agents import Agent, eventually, is_gone
from PIL import Image
from samples import BGR, BGRA, DEEP, FILES, GRAY, SAMPLES, Sample, exif, saved, shown, three

import framedb

LIBRARIES = {"opencv": "PIL.Image", "pillow": "cv2"}  # and the module that is not installed then


@contextlib.contextmanager
def only_library(library: str) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, LIBRARIES[library], None)
        yield


@pytest.fixture(params=LIBRARIES)
def library(request: pytest.FixtureRequest) -> Iterator[str]:
    with only_library(request.param):
        yield request.param


@pytest.fixture
def tcp(agent: Agent) -> Iterator[framedb.FrameDB]:
    """A client on another machine, with the Redis password."""
    with framedb.connect(agent.tcp, password=(agent.dir / "d" / "password").read_text().strip(), retry_for=120) as db:
        db._client._discover = lambda _: None
        yield db


def difference(a: np.ndarray, b: np.ndarray) -> int:
    assert (a.shape, a.dtype) == (b.shape, b.dtype)
    return int((np.maximum(a, b) - np.minimum(a, b)).max())


def check(frame: framedb.FrameData, name: str, sample: Sample) -> None:
    assert (frame.size, frame.format, bytes(frame.data)) == (sample.size, sample.format, sample.data)
    assert (frame.height, frame.width) == sample.bgr.shape[:2]
    for native in (False, True):
        want = sample.native if native and sample.native is not None else sample.bgr
        results = []
        for library in LIBRARIES:
            with only_library(library):
                got = frame.numpy(native=True) if native else frame.numpy()
            assert (got.flags.writeable, got.flags.c_contiguous) == (True, True), (library, native)
            assert difference(got, want) <= sample.error, (library, native)
            results.append(got)
        # The libraries round the colors of CMYK differently.
        assert difference(results[0], results[-1]) <= 2 * (name == "cmyk jpeg"), native


@pytest.mark.parametrize("writer", ["put", "shared put", "put through the agent", "frame put", "ingest"])
@pytest.mark.slow
def test_samples_decode_on_every_path_with_every_library(
    agent: Agent,
    db: framedb.FrameDB,
    remote: framedb.FrameDB,
    tcp: framedb.FrameDB,
    source: str,
    writer: str,
    tmp_path: Path,
) -> None:
    def write(number: int, sample: Sample) -> None:
        file = tmp_path / str(number)
        file.write_bytes(sample.data)
        if writer == "ingest":
            agent.run("ingest", "--source", source, str(file))
        elif writer == "frame put":
            raw = ["--format", sample.format, "--size", sample.size] * sample.is_raw
            agent.run("frame", "put", source, str(file), "--frame", str(number), *raw)
        else:
            client = remote if writer == "put through the agent" else db
            images, format = ({sample.size: sample.data}, sample.format) if sample.is_raw else (sample.data, "jpeg")
            client.put(source, images, format=format, share=writer == "shared put")

    wrong = []
    with db.consume(source) as local_frames, remote.consume(source) as remote_frames:
        for number, (name, sample) in enumerate(SAMPLES.items()):
            if writer == "ingest" and sample.is_raw:
                continue  # it takes pictures with a header
            write(number, sample)
            (first,), (second,) = local_frames.take(timeout=60), remote_frames.take(timeout=60)
            frames = {"consumer": first, "remote consumer": second, "get": db.get(first.key, first.size)}
            frames |= {
                "get from Redis": tcp.get(first.key, first.size),
                "get through the agent": remote.get(first.key, first.size),
            }
            for reader, frame in frames.items():
                try:
                    check(frame, name, sample)
                except (AssertionError, framedb.Error) as e:
                    wrong.append(f"{name}, {reader}: {str(e).splitlines()[0]:.200}")
    assert not wrong, "\n".join(wrong)


def test_samples_have_thumbnails(db: framedb.FrameDB, source: str) -> None:
    for name, sample in SAMPLES.items():
        key = db.put(source, {sample.size: sample.data}, format=sample.format)
        whole = sample.bgr
        if not sample.is_raw and sample.native is not None and sample.native.shape[2:] == (4,):  # shown on black
            whole = (whole * (sample.native[:, :, 3:] / np.iinfo(sample.native.dtype).max)).astype(np.uint8)
        height, width = whole.shape[:2]
        for max_width in (1000,) if width % 2 else (width // 2, 1000):  # the agent scales by whole pixels
            data = db._client.request(
                "GET", f"/v1/frames/{source}/picture", query={"frame": key, "width": max_width}
            ).body
            if data == sample.data:  # browsers show it as it is
                assert (max_width, sample.is_raw, sample.format == "pnm", "orientation" in name) == (
                    1000,
                    False,
                    False,
                    False,
                )
                continue
            shape = (min(max_width, width), height * min(max_width, width) // width)
            scaled = cv2.resize(whole, shape, interpolation=cv2.INTER_AREA)
            want, got = shown(saved(Image.fromarray(scaled[:, :, ::-1]), "JPEG", quality=72)), shown(data)
            assert got.shape == want.shape, (name, max_width)
            assert np.abs(got.astype(int) - want).mean() < 7, (name, max_width)


@pytest.mark.parametrize("groups", [False, True])
def test_format_is_stored_with_frame(db: framedb.FrameDB, groups: bool) -> None:
    source = db.map(f"formats-{groups:d}", groups=groups, ref_count=1).source

    def redis(*command: Any) -> Any:
        return db._data.route(source).cluster.run(lambda c: c.execute(*command))

    key = db.put(source, {"48x32": SAMPLES["rgb24"].data}, format="rgb24", share=True)
    assert db.get(key).format == "rgb24"
    assert sorted(redis("KEYS", f"*{source}[?]*")) == [f"{key}__48x32".encode(), f"ref__{key}".encode()]
    redis("MSET", f"{key}__48x32", BGR.tobytes())  # a writer that knows nothing of formats
    assert difference(db.get(key).numpy(), BGR) == 0
    assert db.get(key).format == "bgr24"
    db.ack(key, 10)
    eventually(lambda: is_gone(db, key), "the frame is still there")
    assert redis("KEYS", f"*{source}[?]*") == []


def test_unknown_format_is_not_read_as_bgr24(db: framedb.FrameDB, source: str) -> None:
    for format, recorded in {"gbrp": "gbrp", "yuv420p10le": "unknown"}.items():
        frame = db.get(db.put(source, {"48x32": BGR.tobytes()}, format=format))
        assert frame.format == recorded
        with pytest.raises(framedb.InvalidArgumentError, match=recorded):
            frame.numpy()


def test_bgr24_get_skips_redis(db: framedb.FrameDB, source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = db._data.route(source).cluster
    monkeypatch.setattr(cluster, "run", run := Mock(wraps=cluster.run))

    def skips_redis() -> bool:
        key = db.put(source, BGR, format="bgr24", share=True)
        run.reset_mock()
        assert difference(db.get(key, "48x32").numpy(), BGR) == 0
        return not run.called

    eventually(skips_redis, "each read asks Redis")  # a new agent needs a moment
    assert skips_redis()


def test_sizes_of_one_frame_may_differ_in_format(db: framedb.FrameDB, source: str) -> None:
    sizes = {"48x32": SAMPLES["rgb24"].data, "small": SAMPLES["png"].data}
    for size, format in {"48x32": "rgb24", "small": "png"}.items():
        with db.consume(source, size=size) as frames:
            key = db.put(source, sizes, format="rgb24")
            for frame in (*frames.take(timeout=60), db.get(key, size)):
                assert (frame.format, frame.width, difference(frame.numpy(), BGR)) == (format, 48, 0)


@pytest.mark.parametrize("format", ["bgr24", "gray", "nv12", "yuv420p", "yuyv422", "gray16le"])
def test_padded_planes_raise_clear_error(db: framedb.FrameDB, source: str, format: str, library: str) -> None:
    frame = db.get(db.put(source, {"40x32": SAMPLES[format].data}, format=format))
    with pytest.raises(framedb.InvalidArgumentError, match="padding"):
        frame.numpy()


def test_truncated_pictures_are_stored_with_warning(
    db: framedb.FrameDB, source: str, library: str, caplog: pytest.LogCaptureFixture
) -> None:
    for name in ("exif6.jpg", "png", "gif", "w.webp", "bmp", "ppm"):
        sample = SAMPLES[name]
        db.put(source, sample.data)
        db.put(source, sample.data + b"a trailer")
        assert not caplog.messages, name
        frame = db.get(db.put(source, sample.data[:-20]))
        assert ["cut off" in m for m in caplog.messages] == [True], name
        assert (frame.size, frame.format, frame.data) == (sample.size, sample.format, sample.data[:-20])
        with pytest.raises(framedb.InvalidArgumentError, match="cut off"):
            frame.numpy()
        caplog.clear()


def test_non_picture_bytes_have_no_dimensions(
    db: framedb.FrameDB, source: str, caplog: pytest.LogCaptureFixture
) -> None:
    with db.consume(source) as frames:
        for data, format in ((b"BMW 320x200", ""), ("Grüße".encode(), ""), (b"RIFF\0\0\0\0WAVEfmt ", "wav")):
            key = db.put(source, data, format=format)
            for frame in (db.get(key), *frames.take(timeout=60)):
                assert (frame.data, frame.size, frame.width, frame.height, frame.format) == (data, "data", 0, 0, format)
                with pytest.raises(framedb.InvalidArgumentError, match="cannot decode"):
                    frame.numpy()
    assert not caplog.messages


def test_non_picture_arrays_round_trip(db: framedb.FrameDB, remote: framedb.FrameDB, source: str) -> None:
    with db.consume(source) as frames:
        for array in (
            np.linspace(0, 1, 512, dtype=np.float32),
            np.arange(12).reshape(3, 4).T,
            np.arange(5, dtype=np.uint8),
            np.zeros((0, 4), np.uint8),
            np.moveaxis(BGR, 2, 0),
            DEEP[:, :, 0],
            GRAY > 100,
            np.array(0.5),
            np.array([(1, "a")], [("id", "i4"), ("name", "U3")]),
        ):
            for client in (db, remote):
                key = client.put(source, array)
                for frame in (client.get(key), *frames.take(timeout=60)):
                    got = frame.numpy()
                    assert (frame.format, frame.size, frame.width) == ("npy", "data", 0)
                    assert (got.dtype, got.shape, got.tolist()) == (array.dtype, array.shape, array.tolist())
                    assert (got.flags.writeable, got.flags.c_contiguous) == (True, True)


def test_npy_with_objects_is_not_unpickled(db: framedb.FrameDB, source: str) -> None:
    out = io.BytesIO()
    np.save(out, np.array([{}]))
    with pytest.raises(framedb.InvalidArgumentError, match="pickle"):
        db.get(db.put(source, out.getvalue())).numpy()


@pytest.mark.parametrize("extension", [".jpg", ".png", ".webp", ".tiff"])
def test_imencode_buffer_is_stored_as_bytes(db: framedb.FrameDB, source: str, extension: str) -> None:
    buffer = cv2.imencode(extension, BGR)[1]
    for given in (buffer.reshape(-1), buffer.reshape(-1, 1)):  # as versions of OpenCV return it
        frame = db.get(db.put(source, given))
        assert (frame.data, frame.numpy().shape) == (buffer.tobytes(), BGR.shape)


def test_arrays_keep_their_values_in_lossless_formats(db: framedb.FrameDB, source: str, library: str) -> None:
    for array, formats in (
        (GRAY, ["png", "gray"]),
        (GRAY[:, :, None], ["png", "gray"]),
        (BGRA, ["png", "bgra"]),
        (DEEP[:, :, 0], ["png", "gray16le"]),
        (DEEP[:, :, 0].astype(">u2"), ["png", "gray16le"]),
        (DEEP[:, :, :3], ["png"]),
        (DEEP, ["png", "npy"]),
    ):
        for format in formats:
            frame = db.get(db.put(source, array, format=format))
            assert (frame.format, frame.numpy(native=True).tolist()) == (format, array.squeeze().tolist())


def test_pillow_images_keep_depth_and_orientation(db: framedb.FrameDB, source: str, library: str) -> None:
    depth, photo = SAMPLES["depth16.png"], SAMPLES["png with orientation 8"]
    for format in ("png", "gray16le", ""):
        frame = db.get(db.put(source, Image.open(io.BytesIO(depth.data)), format=format))
        assert difference(frame.numpy(native=True), depth.native) == 0
    with pytest.raises(framedb.InvalidArgumentError, match="png or gray16le"):
        db.put(source, Image.open(io.BytesIO(depth.data)), format="jpeg")
    for format, size in {"png": "48x32", "jpeg": "48x32", "bgr24": "32x48"}.items():
        frame = db.get(db.put(source, Image.open(io.BytesIO(photo.data)), format=format))
        assert (frame.size, frame.width, frame.height) == (size, 32, 48)
        assert np.abs(frame.numpy().astype(int) - photo.bgr).mean() < 8


def test_quality_is_the_same_with_both_libraries(db: framedb.FrameDB, source: str) -> None:
    photo = shown((FILES / "ultrahdr.jpg").read_bytes())
    lengths = []
    for options in ({"quality": np.int64(30)}, {}, {"quality": 100}):
        both = []
        for library in LIBRARIES:
            with only_library(library):
                both.append(len(db.get(db.put(source, photo, **options))))
        assert both[0] == pytest.approx(both[1], rel=0.02)
        lengths.append(both[0])
    assert lengths[0] < lengths[1] < lengths[2]


def test_headers_survive_any_damage() -> None:
    """Fuzz the parsers with a fixed seed: damaged data gives a description, and an array of that shape or an Error."""
    rng = random.Random(1)
    small = [s.data for s in SAMPLES.values() if not s.is_raw and s.size == "48x32"]
    for data in small:
        for n in range(min(len(data), 400)):
            framedb.FrameData("cam?0?0__1__data", memoryview(data[:n]))
    for _ in range(3000):
        damaged = bytearray(rng.choice(small))
        for _ in range(rng.randint(1, 3)):
            damaged[rng.randrange(min(len(damaged), 80))] = rng.choice([0, 1, 0xFF, rng.randrange(256)])
        frame = framedb.FrameData("cam?0?0__1__data", memoryview(damaged))
        if 0 < frame.width * frame.height < 1 << 16:
            with contextlib.suppress(framedb.InvalidArgumentError), only_library("opencv"):
                assert frame.numpy().shape == (frame.height, frame.width, 3), bytes(damaged[:80])


def test_jpeg_height_is_read_from_dnl_marker(db: framedb.FrameDB, source: str) -> None:
    jpeg = saved(Image.fromarray(three(GRAY)), "JPEG", exif=exif(1))
    at = jpeg.index(b"\xff\xc0") + 5
    assert (
        db.get(db.put(source, jpeg[:at] + b"\0\0" + jpeg[at + 2 : -2] + b"\xff\xdc\0\4\0\x20\xff\xd9")).size == "48x32"
    )


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="other allocators have other rules")
def test_decoding_reuses_the_memory_of_pictures(tmp_path: Path) -> None:
    (tmp_path / "a.jpg").write_bytes(cv2.imencode(".jpg", np.zeros((1080, 1920, 3), np.uint8))[1].tobytes())
    program = """
import pathlib, resource, sys
from framedb._encoding.decode import decode
data, faults = memoryview(pathlib.Path(sys.argv[1]).read_bytes()), []
for _ in range(12):
    decode(data, "jpeg", 1920, 1080, True, False)
    faults.append(resource.getrusage(resource.RUSAGE_SELF).ru_minflt)
print(faults[-1] - faults[3])
"""
    source = str(Path(framedb.__file__).parents[1])
    command = [sys.executable, "-c", program, str(tmp_path / "a.jpg")]
    faults = int(subprocess.check_output(command, env={"PYTHONPATH": source}))
    assert faults < 1920 * 1080 * 3 // 4096, "eight pictures have taken more fresh pages than one has"
