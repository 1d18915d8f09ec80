import assert from "node:assert/strict";
import { test } from "node:test";
import { applicationFrames } from "./frames";

test("the frames of a Python application come innermost first, with their code", () => {
  const stack = `Traceback (most recent call last):
  File "/venv/lib/python3.11/site-packages/pydantic_ai/_utils.py", line 233, in call
    value = func(*args)
            ^^^^^^^^^^^
  File "/app/travel.py", line 14, in book
  File "/app/demo.py", line 21, in send
    raise TimeoutError()
TimeoutError`;
  assert.deepEqual(applicationFrames(stack), [
    { place: "demo.py:21", name: "send", code: "raise TimeoutError()" },
    { place: "travel.py:14", name: "book", code: undefined },
  ]);
});

test("the frames of a JavaScript application keep their order", () => {
  const stack = `Error: lost
    at send (file:///app/demo.js:23:15)
    at process.processTicksAndRejections (node:internal/process/task_queues:95:5)
    at async /app/travel.js:7:1
    at async execute (/app/node_modules/orbit-sdk/dist/src/task.js:31:18)`;
  assert.deepEqual(
    applicationFrames(stack).map(({ place }) => place),
    ["demo.js:23", "travel.js:7"],
  );
});

test("a trace without a library's frames, or in another format, needs no summary", () => {
  assert.deepEqual(applicationFrames('  File "/app/a.py", line 1, in f\n    g()'), []);
  assert.deepEqual(applicationFrames("goroutine 1 [running]:\nmain.main()"), []);
});
