"""The FrameDB client: frames from cameras and other sources, delivered on the node that stores them.

    import framedb

    for frame in framedb.consume("camera-*", group="detector"):  # always the newest
        look(frame.numpy())

`framedb.job()` processes a stored folder.
`framedb.connect()` gives the rest: `put` and `get`, objects, clusters and mappings.
"""

from ._bucket_check import BucketCheck
from ._bucket_links import LeftOut, Link, LinkScan
from ._buckets import Bucket
from ._cameras import Camera
from ._consumer import Consumer
from ._db import Cluster, FrameDB, Group, Mapping, StoredFrame, connect, consume, job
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
from ._frame import Frame, FrameData
from ._job import Job, JobCounts, JobFailedError, JobFailure, JobStatus, JobWork, WorkerBroken
from ._job_frame_jobs import FrameJob, RecordingJob
from ._job_frames import JobFrame
from ._job_item import JobItem
from ._objects import ObjectInfo, Objects
from ._recording import Clip, Ranges, RecordedFrame, RecordedFrames, RecordedResult, RecordedResults, Recording
from ._run import Run
from ._version import installed_version as _installed_version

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
    "Ranges",
    "RecordedFrame",
    "RecordedFrames",
    "RecordedResult",
    "RecordedResults",
    "Recording",
    "RecordingJob",
    "Run",
    "RunFailedError",
    "StoredFrame",
    "TooLargeError",
    "UnavailableError",
    "WorkerBroken",
    "connect",
    "consume",
    "job",
]
