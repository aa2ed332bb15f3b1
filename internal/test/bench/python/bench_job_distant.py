"""Read the objects of a prefix in S3, in one of five ways. See internal/test/bench/distant.go.

It reads its order as JSON, and prints the figures as JSON. The time leaves out the imports.
"""

import json
import os
import sys
import time
import zlib
from collections.abc import Callable

ORDER = json.load(sys.stdin)
HEADER = 2000


def digest(data: bytes) -> int:
    """Stand for a quick function."""
    return len(data) + zlib.crc32(data[:HEADER])


def loop() -> Callable[[], list[int]]:
    """Get one object after the other."""
    import boto3

    keys = {"aws_access_key_id": ORDER["access_key"], "aws_secret_access_key": ORDER["secret_key"]}
    s3 = boto3.client("s3", endpoint_url=ORDER["endpoint"], region_name=ORDER["region"], **keys)

    def work() -> list[int]:
        listed = s3.list_objects_v2(Bucket=ORDER["bucket"], Prefix=ORDER["prefix"], MaxKeys=ORDER["objects"])
        return [digest(s3.get_object(Bucket=ORDER["bucket"], Key=o["Key"])["Body"].read()) for o in listed["Contents"]]

    return work


def with_daft() -> Callable[[], list[int]]:
    """Use the native runner with its defaults. It keeps the results in memory."""
    os.environ.update(DO_NOT_TRACK="1", DAFT_ANALYTICS_ENABLED="0", DAFT_RUNNER="native", DAFT_PROGRESS_BAR="0")
    import daft

    keys = {"key_id": ORDER["access_key"], "access_key": ORDER["secret_key"]}
    s3 = daft.io.S3Config(endpoint_url=ORDER["endpoint"], region_name=ORDER["region"], use_ssl=False, **keys)
    config = daft.io.IOConfig(s3=s3)
    daft.set_planning_config(default_io_config=config)
    function = daft.func(return_dtype=daft.DataType.int64())(digest)

    def work() -> list[int]:
        files = daft.from_glob_path(f"s3://{ORDER['bucket']}/{ORDER['prefix']}*", io_config=config)
        values: list[int] = files.select(function(daft.col("path").download(io_config=config))).to_pydict()["path"]
        return values

    return work


def with_job() -> Callable[[], list[int]]:
    """Link the prefix, store and sync each result, and read them all back."""
    import framedb

    db = framedb.connect(ORDER["address"])

    def work() -> list[int]:
        db.create_link(ORDER["folder"], ORDER["origin"], scan=False)
        job = db.job(ORDER["folder"], ORDER["name"])
        if ORDER["way"] == "headers":
            job.run(lambda item: item.size + zlib.crc32(item.open().read(HEADER)), prefetch=False)
        else:
            job.run(lambda item: digest(item.read()))
        return [value for _, value in job.results()]

    return work


def with_personal_agent() -> Callable[[], list[int]]:
    """Give the job the URL, with the keys in variables."""
    import framedb

    os.environ.update(AWS_ACCESS_KEY_ID=ORDER["access_key"], AWS_SECRET_ACCESS_KEY=ORDER["secret_key"])
    os.environ.update(AWS_ENDPOINT_URL_S3=ORDER["endpoint"], AWS_REGION=ORDER["region"], AWS_SESSION_TOKEN="")
    os.environ.update(AWS_IGNORE_CONFIGURED_ENDPOINT_URLS="false")
    db = framedb.connect("personal")

    def work() -> list[int]:
        job = db.job(f"s3://{ORDER['bucket']}/{ORDER['prefix']}", ORDER["name"])
        job.run(lambda item: digest(item.read()))
        return [value for _, value in job.results()]

    return work


if __name__ == "__main__":
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, NO_PROXY="127.0.0.1")
    os.environ.update(AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    os.environ.pop("AWS_PROFILE", None)
    ways = {"loop": loop, "daft": with_daft, "job": with_job, "personal": with_personal_agent, "headers": with_job}
    prepared = ways[ORDER["way"]]()

    start = time.monotonic()
    digests = prepared()
    print(json.dumps({"seconds": time.monotonic() - start, "right": digests.count(ORDER["digest"])}), flush=True)
    os._exit(0)  # Daft's threads still run while the interpreter shuts down
