"""Store large binary data in memory and on disk, run a model over it without repeating a call, and read live cameras.

    import framedb

    framedb.connect().objects("archive").put("notes/1.txt", b"hello")

    job = framedb.job("./photos", "labels", kind="image")
    job.run(lambda photo: model(photo.image()))

    for frame in framedb.consume("camera-*", group="detector"):  # always the newest
        look(frame.numpy())

`framedb.connect()` gives the rest: `put` and `get` of frames, buckets, clusters and mappings.
"""

from ._db import Cluster, FrameDB, Group, Mapping, StoredFrame, connect, consume, job
from ._encoding.predictions import predictions
from ._errors import (
    ConflictError,
    Error,
    InvalidArgumentError,
    NotFoundError,
    OutcomeUnknownError,
    PermissionDeniedError,
    RunFailedError,
    TooLargeError,
    UnavailableError,
)
from ._frames.consumer import Consumer
from ._frames.frame import Frame, FrameData
from ._frames.run import Run
from ._jobs.frame_jobs import FrameJob, RecordingJob
from ._jobs.frames import JobFrame
from ._jobs.item import JobItem
from ._jobs.job import Job, JobCounts, JobFailedError, JobFailure, JobParts, JobStatus, JobWork, WorkerBroken
from ._jobs.row import JobRow
from ._jobs.row_jobs import RowJob
from ._recording import Clip, Ranges, RecordedFrame, RecordedFrames, RecordedResult, RecordedResults, Recording
from ._storage.bucket_check import BucketCheck
from ._storage.bucket_links import LeftOut, Link, LinkScan
from ._storage.buckets import Bucket
from ._storage.instances import PersistentInstance, StorageMember
from ._storage.object_values import ObjectInfo
from ._storage.objects import Objects
from ._storage.warm import WarmNode
from ._storage.watch import WatchEntry
from ._version import installed_version as _installed_version
from ._video.cameras import Camera

__version__ = _installed_version()

__all__ = [
    "Bucket",
    "BucketCheck",
    "Camera",
    "Clip",
    "Cluster",
    "ConflictError",
    "Consumer",
    "Error",
    "Frame",
    "FrameDB",
    "FrameData",
    "FrameJob",
    "Group",
    "InvalidArgumentError",
    "Job",
    "JobCounts",
    "JobFailedError",
    "JobFailure",
    "JobFrame",
    "JobItem",
    "JobParts",
    "JobRow",
    "JobStatus",
    "JobWork",
    "LeftOut",
    "Link",
    "LinkScan",
    "Mapping",
    "NotFoundError",
    "ObjectInfo",
    "Objects",
    "OutcomeUnknownError",
    "PermissionDeniedError",
    "PersistentInstance",
    "Ranges",
    "RecordedFrame",
    "RecordedFrames",
    "RecordedResult",
    "RecordedResults",
    "Recording",
    "RecordingJob",
    "RowJob",
    "Run",
    "RunFailedError",
    "StorageMember",
    "StoredFrame",
    "TooLargeError",
    "UnavailableError",
    "WarmNode",
    "WatchEntry",
    "WorkerBroken",
    "connect",
    "consume",
    "job",
    "predictions",
]
