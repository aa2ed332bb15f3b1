"""Draw a video of ten seconds in which a red, a blue and a green car pass: `python street.py street.mp4`."""

import subprocess
import sys

import cv2
import numpy as np

WIDTH, HEIGHT, FPS, SECONDS = 640, 360, 10, 10
CAR_LENGTH = 100  # pixels
SPEED = 200  # pixels a second

# Each car has a color (blue, green, red), the top of its lane, and the second in which it appears.
CARS = [((45, 45, 215), 172, 1.6), ((205, 105, 30), 234, 2.6), ((55, 180, 65), 296, 3.6)]


def empty_street() -> np.ndarray:
    """Return a picture of houses behind a road with three lanes."""
    picture = np.full((HEIGHT, WIDTH, 3), (232, 220, 204), np.uint8)
    picture[135:] = (148, 178, 148)
    picture[162:350] = (96, 96, 96)

    for left, top in (20, 50), (120, 20), (220, 70), (350, 35), (450, 60), (545, 25):
        picture[top:142, left : left + 78] = (168, 170, 180)
        for y in range(top + 10, 125, 22):
            for x in range(left + 10, left + 70, 22):
                picture[y : y + 12, x : x + 12] = (236, 228, 215)

    for y in 224, 286:
        for x in range(0, WIDTH, 70):
            picture[y : y + 3, x : x + 36] = (235, 235, 235)
    return picture


def draw_car(picture: np.ndarray, color: tuple[int, int, int], left: int, top: int) -> None:
    """Draw a car that faces right."""
    body = [(0, 34), (0, 17), (14, 15), (26, 0), (62, 0), (76, 15), (CAR_LENGTH, 20), (CAR_LENGTH, 34)]
    window = [(21, 15), (29, 4), (59, 4), (69, 15)]
    cv2.fillPoly(picture, [np.int32(body)], color, cv2.LINE_AA, offset=(left, top))
    cv2.fillPoly(picture, [np.int32(window)], (228, 228, 228), cv2.LINE_AA, offset=(left, top))

    for x in 22, 78:
        cv2.circle(picture, (left + x, top + 34), 9, (20, 20, 20), cv2.FILLED, cv2.LINE_AA)


def main(file: str) -> None:
    """Write the video as H.264, with one keyframe in each second."""
    command = f"ffmpeg -v error -y -f rawvideo -pix_fmt bgr24 -s {WIDTH}x{HEIGHT} -r {FPS} -i -"
    command += f" -c:v libx264 -preset ultrafast -qp 16 -g {FPS} -pix_fmt yuv420p"

    street = empty_street()
    with subprocess.Popen([*command.split(), file], stdin=subprocess.PIPE) as ffmpeg:
        for n in range(SECONDS * FPS):
            picture = street.copy()
            for color, top, appears in CARS:
                draw_car(picture, color, round((n / FPS - appears) * SPEED) - CAR_LENGTH, top)
            ffmpeg.stdin.write(picture.data)
    sys.exit(ffmpeg.returncode)


if __name__ == "__main__":
    main(*sys.argv[1:])
