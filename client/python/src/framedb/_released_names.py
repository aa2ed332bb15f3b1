"""The names that modules had before the subpackages. Pickles of those releases have them."""

import sys

# Each module has a class or a function that a pickle can name, and `import framedb` loads each.
_MOVED = {
    "_bucket_check": "_storage.bucket_check",
    "_bucket_links": "_storage.bucket_links",
    "_buckets": "_storage.buckets",
    "_cameras": "_video.cameras",
    "_client": "_transport.client",
    "_cluster": "_transport.cluster",
    "_connection": "_frames.connection",
    "_consumer": "_frames.consumer",
    "_frame": "_frames.frame",
    "_http": "_transport.http",
    "_job": "_jobs.job",
    "_job_frame_jobs": "_jobs.frame_jobs",
    "_job_frames": "_jobs.frames",
    "_job_item": "_jobs.item",
    "_objects": "_storage.objects",
    "_redis": "_transport.redis",
    "_run": "_frames.run",
    "_settings": "_transport.settings",
    "_tar": "_storage.tar",
}


def register_released_names() -> None:
    """Let `pickle` find the moved modules under their former names."""
    for former, current in _MOVED.items():
        sys.modules[f"{__package__}.{former}"] = sys.modules[f"{__package__}.{current}"]
