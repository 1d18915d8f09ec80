"""Large fields between a Python and a TypeScript worker."""

import hashlib
import json
import os
import re
from pathlib import Path
from random import Random

import boto3
import pytest
from botocore.config import Config
from orbit_nodes.process import HOST
from orbit_nodes.sandbox import ECHO, ROOT, open_sandbox
from orbit_sdk import Blobs, ExecutionFailed, FolderStore, OrbitError, S3Store, SyncClient, Worker, testing
from s3 import BUCKET, USER, Server, secret_of

os.environ["no_grpc_proxy"] = HOST

PIPELINE = re.search("```yaml\n(.*?)```", (ROOT / "docs/large-fields.md").read_text(), re.DOTALL)[1]
ECHO_ONCE = json.dumps(ECHO | {"steps": [ECHO["steps"][0] | {"retry": {"max_attempts": 1}, "deadline": "2m"}]})
# The S3 clients must use nothing but the endpoint and the credentials that they are given.
AWS = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
REGION = "us-east-1"


@pytest.fixture(scope="session")
def endpoint(tmp_path_factory):
    with open_sandbox(tmp_path_factory.mktemp("s3")) as sandbox:
        yield f"http://{HOST}:{Server(sandbox).ready().ports['s3.port']}"


@pytest.fixture
def bucket(endpoint, tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    for name, value in AWS.items():
        monkeypatch.setenv(name, value)
    keys = {"aws_access_key_id": USER, "aws_secret_access_key": secret_of(USER)}
    client = boto3.client("s3", REGION, endpoint_url=endpoint, config=Config(proxies={}), **keys)
    credentials = {"accessKeyId": USER, "secretAccessKey": secret_of(USER)}
    s3 = {"endpoint": endpoint, "region": REGION, "credentials": credentials, "forcePathStyle": True}
    prefix = f"{tmp_path.name}/"
    return S3Store(client, BUCKET, prefix), {"s3": s3, "bucket": BUCKET, "prefix": prefix}


@pytest.fixture
def folder(tmp_path):
    return FolderStore(tmp_path), {"folder": str(tmp_path)}


@pytest.fixture(params=["folder", "bucket"])
def storage(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def node():
    with testing.DevNode() as node:
        yield node


@pytest.fixture
def start_typescript(node, tmp_path):
    command = ["node", ROOT / "workers/typescript/dist/conformance/blobs.js"]
    with open_sandbox(tmp_path) as sandbox:
        yield lambda settings: sandbox.spawn("node", [*command, json.dumps(settings | {"address": node.address})], AWS)


def test_a_50_mb_file_passes_from_python_to_typescript(storage, node, start_typescript, tmp_path):
    store, settings = storage
    (file := tmp_path / "scan").write_bytes(content := Random(1).randbytes(50_000_000))
    worker = Worker(node.address, blobs=Blobs(store))
    worker.task("scans.fetch")(lambda path: {"path": path, "file": Path(path).read_bytes()})
    node.run(worker)
    start_typescript(settings)
    with SyncClient(node.address, blobs=Blobs(store)) as client:
        client.deploy(f"{PIPELINE}timeout: 5m")
        execution = client.start("scan", {"path": str(file)})
        assert execution.result() == {"sha256": hashlib.sha256(content).hexdigest(), "text": content[-2_000_000:].hex()}
        assert len(json.dumps(list(execution.history()))) < 10_000


def test_both_sdks_name_a_missing_or_altered_blob_and_continue_after_its_repair(storage, node, start_typescript):
    store, settings = storage
    name = hashlib.sha256(b"hello").hexdigest()
    input = {"file": {"$blob": name, "size": 5, "type": "bytes"}}
    start_typescript(settings)
    with SyncClient(node.address, blobs=Blobs(store)) as client:
        client.deploy(ECHO_ONCE)
        execution = client.start("echo", input)
        for code, next_content in [("BLOB_MISSING", b"jello"), ("BLOB_ALTERED", b"hello")]:
            message = re.escape(f"{code}: input.file: blob {name} in {store}")
            with pytest.raises(ExecutionFailed, match=message):
                execution.result()
            with pytest.raises(OrbitError, match=message):
                Blobs(store).load(input, "input")
            store.put(name, next_content)
            execution.redrive()
        assert execution.result() == {"file": b"hello"}


def random_value(random, depth):
    if depth and random.random() < 0.8:
        members = [random_value(random, depth - 1) for _ in range(random.randrange(5))]
        keys = random.sample(["b", "a", "10", "9", "__proto__", "toJSON", "é"], len(members))
        return random.choice([members, dict(zip(keys, members, strict=True))])
    size = random.choice([0, 10, 300, 5000])
    return random.choice([None, True, 2**62 + 1, 0.5, random.randbytes(size), '\ufeff"😀\n' * size, list(range(size))])


def test_both_sdks_make_the_same_references_for_random_values(folder, node, start_typescript):
    store, settings = folder
    blobs = Blobs(store, threshold_bytes=40_000)
    start_typescript(settings | {"thresholdBytes": 40_000})
    with SyncClient(node.address, blobs=blobs) as client:
        client.deploy(ECHO_ONCE)
        for seed in range(60):
            value = {"seed": seed, "value": random_value(Random(seed), 3)}
            execution = client.start("echo", value)
            assert execution.result() == value, seed
            stored = execution.state()["output"]
            assert stored == blobs.save(value) and stored["seed"] == seed
            assert len(json.dumps(stored, ensure_ascii=False, separators=(",", ":")).encode()) <= 40_000
