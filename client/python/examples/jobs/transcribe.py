"""Write down what is said in videos, with ffmpeg and Whisper: python transcribe.py corpus/talks/."""

import subprocess
import sys
import numpy as np
from transformers import pipeline
import framedb

def transcribe(video):
    path = video.unguarded_path  # ffmpeg only reads, so it needs no copy
    command = ["ffmpeg", "-nostdin", "-v", "error", "-i", path, "-ac", "1", "-ar", "16000", "-f", "f32le", "-"]
    sound = np.frombuffer(subprocess.check_output(command), np.float32)
    return model(sound, return_timestamps=True)  # the text, and its chunks with their times

model = pipeline("automatic-speech-recognition", model="openai/whisper-tiny")
job = framedb.job(sys.argv[1], "transcribe", version="whisper-tiny", kind="video")
job.run(transcribe)

for key, result in job.results():
    print(key, result["text"])
