"""Gives the models in docs/jobs/quickstart.md what their reader has, and checks what their programs write.

    python3 models_page.py HOME

That runs those two jobs in a home directory, without any agent but the one that they start. A second run with
the same directory must repeat no call. internal/dev/test-newcomer.sh uses it.
"""

from __future__ import annotations

import csv
import os
import re
import shutil
import sys
from pathlib import Path

import av
from manual import Shell, check
from PIL import Image

PAGE = Path(__file__).parents[3] / "docs" / "jobs" / "quickstart.md"
MODELS = "## Run a real model"
PHOTOS, SECONDS = 3, 3

REVIEWS = [["007", "A great café, and kind people", "POSITIVE"], ["008", 'The "soup"\nwas awful', "NEGATIVE"]]


def scene(left: int) -> Image.Image:
    image = Image.new("RGB", (160, 96))
    image.paste("white", (left, 16, left + 32, 64))
    return image


def program_of(name: str) -> str:
    return re.findall(rf"```python\n(# {name}\n.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL)[0]


def make_reviews(work: Path) -> None:
    with (work / "reviews.csv").open("w", encoding="utf-8-sig", newline="") as file:
        csv.writer(file).writerows([["id", "text"], *(review[:2] for review in REVIEWS)])


def check_reviews(work: Path) -> None:
    with (work / "labelled.csv").open(encoding="utf-8-sig", newline="") as file:
        rows = [[row["id"], row["text"], row["mood"]] for row in csv.DictReader(file)]
    assert rows == REVIEWS, rows


def run_on_videos(shell: Shell, work: Path) -> None:
    """Change the program on photos into one on videos."""
    program = program_of("detect.py").replace("./photos", "./videos").replace('"objects"', '"frames"')
    program = program.replace('kind="image"', 'kind="video", fps=1').replace("objects.csv", "frames.csv")
    (work / "watch.py").write_text(program)

    code, output = shell.run("python watch.py")
    assert code == 0, output


def make_files(work: Path) -> None:
    """Make the reader's folders, with a sidecar and litter, and put the stand-in for the model beside them."""
    (work / "photos").mkdir(parents=True)
    for number in range(PHOTOS):
        scene(16 * number).save(work / "photos" / f"IMG_{number}.JPG")
    (work / "photos" / "IMG_0.xmp").write_text("<x:xmpmeta/>")
    (work / "photos" / "Thumbs.db").write_bytes(b"\xd0\xcf\x11\xe0")

    (work / "videos").mkdir()
    (work / "videos" / "notes.txt").write_text("a cat")
    with av.open(str(work / "videos" / "cat.mp4"), "w") as video:
        stream = video.add_stream("mpeg4", rate=2, width=160, height=96)
        for number in range(2 * SECONDS):
            video.mux(stream.encode(av.VideoFrame.from_image(scene(16 * number))))
        video.mux(stream.encode())

    make_reviews(work)
    shutil.copy(Path(__file__).with_name("stand_in") / "transformers.py", work)


def check_results(work: Path) -> None:
    """Fail unless each photo, second and review has its result, and has cost one call."""
    check_reviews(work)

    with (work / "objects.csv").open(encoding="utf-8-sig", newline="") as file:
        photos = [(row["key"], row["label"]) for row in csv.DictReader(file)]
    assert photos == [(f"IMG_{number}.JPG", "cat") for number in range(PHOTOS)], photos

    with (work / "frames.csv").open(encoding="utf-8-sig", newline="") as file:
        rows = list(csv.DictReader(file))
    frames = [(row["key"], float(row["position"])) for row in rows]
    assert frames == [("cat.mp4", second) for second in range(SECONDS)], frames
    assert all("cat" in row.get("boxes", "") for row in rows), f"the page would find no boxes in {rows}"

    calls = len((work / "calls").read_text().splitlines())
    assert calls == PHOTOS + SECONDS + len(REVIEWS), f"got {calls} calls, want one for each photo, second and review"


def check_broken_files(shell: Shell, work: Path) -> None:
    """Fail unless each program names a broken file, and still exports the results of the others."""
    programs = [("detect.py", "photos/cut.JPG", "objects.csv"), ("watch.py", "videos/cut.mp4", "frames.csv")]

    for program, broken, table in programs:
        (work / broken).write_bytes(b"cut")
        os.utime(work / broken, (1e9, 1e9))  # a scan would wait for a new file
        (work / table).unlink()

        code, output = shell.run(f"python {program}")
        assert code == 0, output
        assert f"  {Path(broken).name}: " in output, output
        assert (work / table).exists(), f"{program} has written no {table}"
    check_results(work)


def main(home: Path) -> None:
    work = home / "work"
    if not work.exists():
        make_files(work)

    shell = Shell(home, os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}, {})
    try:
        check(shell, PAGE.read_text(encoding="utf-8").partition(MODELS)[2])
        run_on_videos(shell, work)
    finally:
        shell.close()

    check_results(work)
    print("the page's jobs have the right results, and have made each call once")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
