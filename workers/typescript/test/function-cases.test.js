import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCase } from "../dist/src/testing.js";
import { tempDir } from "./support.js";

const trial = new URL("cases/trial.js", import.meta.url);

test("a case sleeps for 30 days, and large integers keep their digits", async () => {
  const paid = 2n ** 60n + 1n;
  await runCase(trial, {
    mocks: { "trial.pay": { output: paid } },
    expect: { status: "completed", output: { paid, day: "1970-01-31" }, calls: { refund: 0 } },
  });
});

test("mocks get the inputs of inline steps", async () => {
  await runCase(trial, {
    input: { cents: 5 },
    mocks: { "trial.pay": { output: "${input}" } },
    expect: { status: "completed", inputs: { "trial.pay": [5], "trial.activate": [5] } },
  });
});

test("a replay cancels a loser at the same point if its rival is unrecorded", async () => {
  await runCase(trial, {
    workflow: "rivals",
    signals: [1, 2].map((payload) => ({ at: "1ms", name: "left", payload })),
    expect: { status: "completed", output: [1, 2] },
  });
});

const LOSERS = {
  slow_loser: {
    book: { output: null, after: "100ms" },
    unbook: { output: null, after: "10ms" },
    "slow_loser.pay": { output: 5, after: "110ms" },
  },
  cancelling_loser: {},
};
for (const [workflow, mocks] of Object.entries(LOSERS)) {
  test(`a replay treats the loser of a decided race like the first run: ${workflow}`, async () => {
    const signals = [1, 2].map((payload) => ({ at: "1ms", name: "left", payload }));
    await runCase(trial, { workflow, signals, mocks, expect: { status: "completed" } });
  });
}

test("a case may stop a scope that has stored the signal of a finished block", async () => {
  await runCase(trial, {
    workflow: "basket",
    signals: [{ at: "1s", name: "left", payload: 7 }],
    expect: { status: "completed", output: [7], excludes: ["SignalReturned"] },
  });
});

test("a failed step compensates the one before it", async () => {
  await runCase(trial, {
    input: { cents: 5 },
    mocks: { "trial.activate": { error: { code: "NO_SEAT" } } },
    expect: { status: "failed", error: "NO_SEAT", calls: { "trial.pay": 1, refund: 1 } },
  });
});

test("the example does not refund an order whose parcel cannot be recalled", async () => {
  await runCase(new URL("../dist/examples/order-function.js", import.meta.url), {
    workflow: "purchase",
    input: { items: [{ sku: "lamp", cents: 5 }] },
    mocks: {
      "purchase.price": { output: 5 },
      "shipping.book": { error: { code: "NO_ANSWER", unknown: true } },
      "shipping.recall": { error: { code: "ON_ITS_WAY", retryable: false } },
    },
    expect: { status: "running", calls: { "shipping.recall": 1, "cards.refund": 0 } },
  });
});

test("the example keeps a failed refund for an operator", async () => {
  await runCase(new URL("../dist/examples/order-function.js", import.meta.url), {
    workflow: "purchase",
    input: { items: [{ sku: "lamp", cents: 5 }] },
    mocks: {
      "purchase.price": { output: 5 },
      "shipping.book": { error: { code: "NO_TRUCK" } },
      "cards.refund": { error: { code: "BANK_DOWN" } },
    },
    expect: { status: "running", includes: ["StepSuspended compensate:main.pay@1 BANK_DOWN"] },
  });
});

test("a wrong expectation rejects with the report, also for a path that needs quotes", async () => {
  const path = join(tempDir(), `it's a "trial".js`);
  symlinkSync(trial, path);
  const quitting = { workflow: "trial", signals: [{ at: "1d", name: "quit" }], expect: { status: "completed" } };
  await assert.rejects(runCase(path, quitting), /QUIT/);
});

test("the replayed run finds a scope that changes an outer variable", async () => {
  const outer = { workflow: "outer", mocks: { "outer.price": { output: 5 } }, expect: { status: "completed" } };
  await assert.rejects(runCase(trial, outer), /a replay of the code .*main.pay@1/);
});

test("a clock is reported with its line, and the module's output does not disturb the protocol", async () => {
  await assert.rejects(
    runCase(trial, { workflow: "noisy", expect: { status: "completed" } }),
    /calls Date.now\(\) at trial.js:\d+.*through the console\nthrough the descriptor/s,
  );
});

test("a missing module or binary is named", async () => {
  await assert.rejects(runCase("missing.js", { expect: { status: "completed" } }), /Cannot find module .*missing.js/);
  await assert.rejects(runCase(trial, {}, { binary: join(tempDir(), "orbit") }), /set ORBIT_BIN/);
});

test("a case runs and replays replies", async () => {
  const signals = [{ at: "1s", name: "quit", payload: 5 }];
  await runCase(trial, { workflow: "farewell", signals, expect: { status: "completed", output: 5 } });
});
