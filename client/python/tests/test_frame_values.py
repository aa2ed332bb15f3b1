"""A function on frames may return what one on files may."""

from __future__ import annotations

import io

import numpy as np
import pandas as pd
from jobs import Folder
from PIL import Image
from test_job_export import Found
from test_job_images import saved

import framedb


def test_frame_takes_any_result(db: framedb.FrameDB, folder: Folder) -> None:
    mask = Image.new("L", (2, 2))
    png = saved(mask, "PNG")
    cases = {
        "caption": ("base64: is only a text here", {"value": "base64: is only a text here"}),
        "number": (0, {"value": 0}),
        "vector": (np.ones(20_000), {"value": [1] * 20_000}),
        "tuple": (Found("cat", 0.5), {"label": "cat", "score": 0.5}),
        "table": (pd.DataFrame({"a": [1]}), {"value": [{"a": 1}]}),
        "image": (mask, {"value": png}),
        "nested": ({"all": (b"a", mask)}, {"all": [b"a", png]}),
        "file": (io.BytesIO(b"a"), {"value": b"a"}),
    }
    folder.put(dict.fromkeys(cases, png))
    db.job(folder.path, folder.name, fps=0).run(lambda frame: cases[frame.key.rpartition("/")[2]][0])

    assert folder.results() == {name: [{"position": 0, "meta": meta}] for name, (_, meta) in cases.items()}
