"""The option blobs. cluster-tests/blobs covers S3 and the exchange with TypeScript."""

import asyncio
from dataclasses import dataclass
from datetime import date
from random import Random

import pytest
from function_support import event, result
from orbit_sdk import (
    BlobRef,
    Blobs,
    Client,
    ExecutionFailed,
    FolderStore,
    OrbitError,
    Signal,
    Worker,
    contracts,
    testing,
)
from pydantic import BaseModel, Field, field_serializer
from support import echo, failure, running, start

FILE, TEXT = b"\xff\x00scan", "é" * 1_200_000
REVIEW = """
name: review
version: 1.0.0
signals: {page: {}}
queries: {original: input}
steps: [{id: page, await: {signal: page}}]
result: "${steps.page.output}"
"""
SAGA = """
name: saga
version: 1.0.0
tasks: {book: {version: 1.0.0}, undo: {version: 1.0.0}}
steps: [{id: book, task: book, retry: {max_attempts: 1}, compensate: {task: undo, input: "${input}"}}]
"""


class FailingStore(FolderStore):
    failures = 2

    def put(self, name, data):
        self.failures -= 1
        if self.failures >= 0:
            raise OSError("the disk is full")
        super().put(name, data)


@dataclass
class Scan:
    file: bytes
    text: str


class Page(BaseModel):
    image: bytes = Field(alias="Image", min_length=1)
    day: date

    @field_serializer("day", when_used="json")
    def month(self, day):
        return day.replace(day=1).isoformat()


class Cover(BaseModel):
    files: list[bytes]


class Book(Cover):
    pages: list[Page]


@pytest.fixture
def blobs(tmp_path):
    return Blobs(FolderStore(tmp_path))


async def test_typed_handlers_get_the_content(blobs):
    for annotation, value in [(bytes, b""), (bytes | BlobRef, FILE), (str | bytes, b"a"), (Scan, Scan(FILE, TEXT))]:
        assert await testing.run(echo(annotation), value, blobs=blobs) == value
    book = Book(files=[FILE, b"a"], pages=[Page(Image=FILE, day=date(2030, 1, 2))])
    expected = Book(files=[FILE, b"a"], pages=[Page(Image=FILE, day=date(2030, 1, 1))])
    assert await testing.run(echo(Cover | Book), book, blobs=blobs) == expected
    assert "got binary data" in (await failure(echo(str), FILE, blobs=blobs)).message
    assert "option blobs" in (await failure(echo(bytes), blobs.save(FILE))).message


def test_small_fields_move_together_and_chunks_stay_a_list(blobs):
    rows = [f"{number:1000}" for number in range(3000)]
    value = {"id": 7, "rows": rows, "chunks": [rows[:150]] * 20}
    saved = blobs.save(value)
    assert (saved["id"], saved["rows"]["type"], len(saved["chunks"])) == (7, "json", 20)
    assert blobs.load(saved) == value
    assert blobs.save(rows[:2000]) == rows[:2000]
    assert blobs.save(dict.fromkeys(rows)) == blobs.save(dict.fromkeys(reversed(rows)))


async def test_a_damaged_reference_never_reaches_the_handler(blobs):
    random, reference, calls = Random(1), blobs.save(FILE), []
    for _ in range(150):
        damage = random.choice([None, True, -1, 1.5, 3, 2**40, "json", "a/b", "0" * 64, [], {}])
        input = reference | {random.choice([*reference, "url"]): damage}
        error = await failure(lambda value: calls.append(value), input, blobs=blobs)
        assert error.code in ("BLOB_INVALID", "BLOB_MISSING", "BLOB_ALTERED", "BLOB_TOO_LARGE"), input
        assert (error.retryable, error.unknown, calls) == (error.code == "BLOB_MISSING", False, [])


def test_limits_and_wrong_settings_are_named(blobs, tmp_path):
    small, unmounted = Blobs(FolderStore(tmp_path), max_bytes=10), Blobs(FolderStore(tmp_path / "no"), retry_for=0)
    for other, code in [(small, "BLOB_TOO_LARGE"), (unmounted, "BLOB_UNAVAILABLE")]:
        with pytest.raises(OrbitError, match=code):
            other.save([FILE, FILE])
        with pytest.raises(OrbitError, match=code):
            other.load(blobs.save([FILE, FILE]))
    with pytest.raises(TypeError, match="FolderStore"):
        Worker(blobs=str(tmp_path))


async def test_a_failed_write_does_not_repeat_the_handler(tmp_path):
    calls = []
    await testing.run(lambda _: calls.append(1) or FILE, blobs=Blobs(FailingStore(tmp_path), retry_for=600))
    assert calls == [1] and [file.read_bytes() for file in tmp_path.iterdir()] == [FILE]


async def test_an_effect_whose_output_is_lost_is_compensated(shared, blobs, tmp_path):
    worker, undone = Worker(shared.address, blobs=Blobs(FailingStore(tmp_path), retry_for=0)), []
    worker.task("book")(lambda _: b"ticket")
    worker.task("undo")(lambda input: undone.append(input))
    async with worker.running(), Client(shared.address, blobs=blobs) as client:
        await client.deploy(SAGA)
        with pytest.raises(ExecutionFailed, match="BLOB_UNAVAILABLE.*the disk is full"):
            await (await client.start("saga", {"file": FILE})).result()
    assert undone == [{"file": FILE}]


async def test_starts_signals_queries_and_schedules_carry_large_fields(dev, blobs):
    scan = Scan(FILE, TEXT)
    async with Client(dev.address, blobs=blobs) as client:
        await client.deploy(REVIEW)
        first = await client.start("review", scan, id="first")
        assert not (await client.start("review", scan, id="first")).created
        await first.signal("page", scan)
        second = await client.signal_with_start("review", scan, id="second", signal="page", payload=scan)
        for execution in (first, second):
            assert await execution.result(Scan) == await execution.query("original", Scan) == scan
        input = {"text": "a" * 300_000}
        state = await client.schedule("daily").create("review", input, interval="1d", paused=True)
        assert blobs.load(state.input) == input


async def test_a_completion_token_takes_a_file_twice(shared, blobs):
    tokens = asyncio.Queue()

    async def defer(_, ctx):
        tokens.put_nowait(await ctx.completion_token())
        ctx.defer()

    async with running(shared.address, defer, blobs=blobs), Client(shared.address, blobs=blobs) as client:
        execution, token = await start(client, timeout="1h"), await tokens.get()
        for _ in range(2):
            assert (await client.complete_deferred(token, FILE)).accepted
        assert await execution.result() == FILE


class Upload(BaseModel):
    file: bytes | BlobRef
    text: str | BlobRef


async def test_a_function_passes_references_across_a_replay(app, blobs):
    go, calls = Signal("go"), []

    def fetch() -> Upload:
        calls.append("fetch")
        return Upload(file=FILE, text=TEXT)

    def measure(upload: Upload) -> int:
        return len(upload.file) + len(upload.text)

    def double(file: bytes) -> bytes | BlobRef:
        return file * 2

    async def code(_, ctx):
        upload = await ctx.step("fetch", fetch)
        assert isinstance(upload.file, BlobRef)
        await ctx.wait_for_signal("go", go)
        return [await ctx.call("measure", measure, upload), await ctx.call("double", double, upload.file)]

    def serve():
        worker = app.worker(blobs=blobs)
        return app.serve(code, go, worker.task("measure")(measure), worker.task("double")(double), worker=worker)

    async with serve():
        execution = await app.start()
        await event(execution, "StepSucceeded", "main.fetch@1")
    async with serve():
        await execution.signal("go", {})
        assert blobs.load(await result(execution)) == [len(FILE) + len(TEXT), FILE * 2]
    assert calls == ["fetch"]


def test_generated_types_describe_the_content():
    fields = "file: &blob {type: object, required: [$blob]}, text: {anyOf: [{type: string}, *blob]}"
    module = contracts.generate(["tasks: {a: {input: {type: object, properties: {" + fields + "}}}}"])
    assert "file: NotRequired[bytes]" in module and "text: NotRequired[str]" in module


def test_a_folder_without_its_marker_is_unavailable(tmp_path):
    marker = tmp_path / ".mounted"
    blobs = Blobs(FolderStore(tmp_path, marker=marker.name), retry_for=0)
    with pytest.raises(OrbitError, match=r"BLOB_UNAVAILABLE.*\.mounted is missing"):
        blobs.save(FILE)
    assert list(tmp_path.iterdir()) == []

    marker.touch()
    reference = blobs.save(FILE)
    assert blobs.load(reference) == FILE
    (tmp_path / reference["$blob"]).unlink()
    with pytest.raises(OrbitError, match="BLOB_MISSING"):
        blobs.load(reference)
    marker.unlink()
    with pytest.raises(OrbitError, match="BLOB_UNAVAILABLE"):
        blobs.load(reference)


def test_a_share_that_goes_during_a_write_fails_it(tmp_path, monkeypatch):
    marker = tmp_path / ".mounted"
    marker.touch()
    monkeypatch.setattr("os.fsync", lambda _: marker.unlink(missing_ok=True))
    with pytest.raises(OrbitError, match="BLOB_UNAVAILABLE"):
        Blobs(FolderStore(tmp_path, marker=marker.name), retry_for=0).save(FILE)
