// Ordinary programs that could lose a signal, a step or a failure.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { z } from "zod";
import { Failure, signalRef, StepFailed, taskRef } from "../dist/src/index.js";
import { eventOf, eventsOf, sharedNode, sharedWorker } from "./function-support.js";
import { deferred, serve, version } from "./support.js";

const node = sharedNode();
const [go, add] = [signalRef("go"), signalRef("add")];
const due = signalRef("due", { payload: z.object({ on: z.coerce.date(), days: z.int().default(3) }) });
const refuse = () => Promise.reject(new Failure("REFUSED", { retryable: false }));
const hang = (_, { signal }) => once(signal, "abort");
const absent = taskRef("absent", { version });
let isFixed = false;

/** Each gets a step that never ends, and returns the loser of a race. */
const LOSERS = {
  helper: async (work) => await work(),
  nested: async (work) => await LOSERS.helper(work),
  forwarding: async (work) => LOSERS.helper(work),
  mapped: (work) => Promise.all([1, 2].map(async () => LOSERS.helper(work))),
  callback: (work, ctx) => ctx.now().then(work),
  executor: (work) => new Promise((resolve) => void LOSERS.helper(work).then(resolve)),
  group: async (work) => await Promise.all([work(), ...[1, 2].map(() => LOSERS.nested(work).catch(() => {}))]),
  async parallel(work) {
    for (const promise of [1, 2, 3].map(() => LOSERS.nested(work).finally(() => {}))) await promise;
  },
  borrower: (work) => (async (promise) => await promise)(LOSERS.helper(work)),
  condition: () => deferred().promise,
  resolvers: () => Promise.withResolvers().promise,
};
/** Each begins work that nothing awaits. */
const FLOATERS = {
  forEach: (work) => [1].forEach(async () => await work()),
  caught: (work) => void LOSERS.nested(work).catch(() => {}),
  callback: (work) => void work().then(() => {}),
  shared: (work) => [work()].forEach((step) => [1, 2].forEach(async () => await step)),
  // Its step begins just after the return.
  woken: (work, winner) => void winner.then(async () => (await null, await null, await null, await null, work())),
};

async function floats({ ctx, input: { loser, floater, place } }) {
  const winner = ctx.step("fast", () => {});
  const float = (at) => at === place && FLOATERS[floater](() => ctx.call("mail", absent, null), winner);
  float("before");
  const losing = LOSERS[loser](() => ctx.call("slow", absent, null), ctx);
  float("between");
  await Promise.race([losing, winner]);
}

const { start } = sharedWorker(node, [go, add, due], {
  floats: { code: floats, uses: [absent] },
  floats_with_signals: { code: floats, uses: [absent, go] },
  async alternate({ ctx }) {
    await ctx.waitForSignal("ready", go);
    const seen = [];
    const branches = { onAdd: () => ctx.waitForSignal("wait", add), onDue: () => ctx.waitForSignal("wait", due) };
    while (seen.length < 6) seen.push(await ctx.race("next", { ...branches, idle: () => ctx.sleep("wait", "1d") }));
    return seen;
  },
  async listener({ ctx }) {
    if (ctx.run > 1) return ctx.waitForSignal("wait", add);
    await ctx.waitForSignal("ready", go);
    await new Promise((resolve) => {
      void (async () => {
        for (;;) resolve(await ctx.waitForSignal("wait", add));
      })();
    });
    return ctx.continueAsNew({});
  },
  async options({ ctx, note, refund: compensate }) {
    const flaky = (task) => (task.attempt < 5 ? Promise.reject(new Failure("BUSY")) : note("hold", task));
    await ctx.step("pay", () => 1, { compensate });
    await ctx.step("hold", (_, task) => flaky(task), { retry: { maxAttempts: 5, initialDelay: 0 } });
    await ctx.step("read", (input, task) => note(input.key, task), { key: "input" });
    await ctx.step("wrapped", (...args) => note(args[0].timeout, args[1]), { timeout: 0 });
    await refuse();
  },
  async forgets({ ctx, input, act }) {
    const send = {
      now: async () => await act("mail"),
      deferred: async () => (await null, await null, await null, await act("mail")),
      sleeping: async () => (await ctx.sleep("pause", 1), await act("mail")),
      running: async () => await ctx.step("mail", hang),
      scoped: async () => await ctx.scope("each", () => ctx.step("mail", hang)),
    }[input];
    await Promise.race([ctx.now(), ctx.waitForSignal("listen", add).then(Boolean)]);
    [1, 2].forEach(send);
    if (input === "running" || input === "scoped") await act("ship");
  },
  async hides({ ctx, input, act }) {
    const listen = async () => await ctx.waitForSignal("listen", add);
    await Promise.all([Promise.race([listen(), ctx.now()]), act("pay")]);
    [1].forEach(async () => await ctx.step("mail", hang));
    if (input === "running") await act("ship");
  },
  async shares({ ctx, input, act }) {
    const paid = (async () => await act("pay"))();
    const slow = async () => await ctx.step("slow", hang);
    async function loser() {
      await paid;
      if (input === "deferred") for (let tick = 0; tick < 20; tick++) await null;
      await slow();
    }
    await Promise.race([loser(), ctx.now()]);
    await paid;
    if (input === "running") await act("ship");
  },
  async abandons({ ctx }) {
    const helper = async () => await ctx.step("slow", hang);
    void ctx.waitForSignal("listen", add).then(helper);
    await ctx.scope("timer", () => Promise.race([helper(), ctx.sleep("limit", 1)]));
    await ctx.scope("sibling", () => Promise.all([helper(), ctx.step("check", refuse)]).catch(() => {}));
    await Promise.any([ctx.step("slow", hang), ctx.now()]);
    ctx.step("cancelled", hang).cancel();
    return "done";
  },
  async listens({ ctx, input }) {
    const listen = async () => {
      for (;;) await ctx.step("apply", hang, await ctx.sleep("pause", 0));
    };
    const poll = async (count) => {
      if (count) await ctx.step("apply", hang);
      await ctx.sleep("pause", 0);
      return { done: false, value: count + 1 };
    };
    await ctx.sleep("begin", 0);
    if (input === "loop") void listen();
    else if (input === "repeat") void ctx.repeat("poll", 0, poll).then(Boolean);
    else [1].forEach(async () => await ctx.step("apply", hang));
    await ctx.waitForSignal("wait", go);
  },
  async background({ ctx, input: isCaught }) {
    const listening = ctx.waitForSignal("listen", add).then(() => ctx.step("apply", refuse));
    await ctx.waitForSignal("wait", go);
    if (isCaught) await listening.catch(() => {});
    await ctx.waitForSignal("wait", go);
  },
  async undecodable({ ctx, input: isCaught, act, refund: compensate }) {
    await act("pay", { compensate });
    const waits = [
      () => ctx.waitForSignal("wait", due),
      () => ctx.scope("inner", () => ctx.waitForSignal("wait", due)),
      () => ctx.race("first", { due: () => ctx.waitForSignal("wait", due) }),
    ];
    const codes = [];
    for (const wait of waits) {
      codes.push(
        await wait().catch((error) => (isCaught && error instanceof StepFailed ? error.code : Promise.reject(error))),
      );
    }
    return codes;
  },
  async cleanup({ ctx, input, act }) {
    await act("lock");
    try {
      if (input.fails) await ctx.step("check", refuse);
      await act(isFixed ? "work" : input.missing.field);
    } finally {
      await act("unlock");
      await act("log");
    }
  },
  async loses({ ctx, input, act }) {
    async function slow() {
      await ctx.now(); // This result arrives together with that of the race.
      void (input === "step" ? act("mail") : refuse());
    }
    return (await ctx.race("first", { slow, fast: () => {} })).winner;
  },
  async careful({ ctx }) {
    let receipt;
    try {
      await ctx.sleep("pause", 0);
    } finally {
      receipt = await ctx.step("receipt", () => ({ id: 7 }));
    }
    return receipt.id;
  },
});

/** The test runner would fail the test for the rejections that the SDK follows. */
function allowRejections(t) {
  const listeners = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection").on("unhandledRejection", () => {});
  t.after(() =>
    listeners.reduce((it, next) => it.on("unhandledRejection", next), process.removeAllListeners("unhandledRejection")),
  );
}

test("a loop of races gets every signal, decoded, in its order", async () => {
  const execution = await start("alternate");
  for (const day of [1, 2, 3]) {
    await execution.signal("add", day);
    await execution.signal("due", { on: `2030-01-0${day}` });
  }
  await execution.signal("go");
  await eventOf(execution, "WorkflowCompleted");
  const expected = [1, 2, 3].flatMap((day) => [
    { winner: "onAdd", value: day },
    { winner: "onDue", value: { on: `2030-01-0${day}T00:00:00.000Z`, days: 3 } },
  ]);
  assert.deepEqual(await execution.result(), expected);
});

test("a listener's next wait takes no signal from the next run", async () => {
  const execution = await start("listener");
  for (const number of [1, 2]) await execution.signal("add", number);
  await execution.signal("go");
  assert.equal(await execution.result(), 2);
});

test("options in the place of an unused input apply, and a used input stays one", async () => {
  const execution = await start("options");
  await assert.rejects(execution.result(), { code: "REFUSED" });
  assert.deepEqual(execution.effects, ["hold", "input", 0, "refund"]);
});

for (const input of ["now", "deferred", "sleeping", "running", "scoped"]) {
  test(`a return suspends the function if work is not awaited: ${input}`, async () => {
    const execution = await start("forgets", input);
    const { error } = await eventOf(execution, "StepSuspended");
    assert.match(error.message, /(mail|pause)\S* at function-[a-z.]+:\d+ (is not|was never) awaited/);
    await execution.cancel();
  });
}

for (const input of ["now", "running"]) {
  test(`the pending loser of a race hides no work that is not awaited: ${input}`, async () => {
    const execution = await start("hides", input);
    assert.match((await eventOf(execution, "StepSuspended")).error.message, /mail.* is not awaited/);
    await execution.cancel();
  });
}

for (const loser of Object.keys(LOSERS)) {
  test(`only the steps of a pending loser may be open at a return: ${loser}`, async () => {
    for (const name of ["floats", "floats_with_signals"]) {
      await eventOf(await start(name, { loser }), "WorkflowCompleted");
      for (const floater of Object.keys(FLOATERS)) {
        for (const place of ["before", "between"]) {
          const execution = await start(name, { loser, floater, place });
          const { error } = await eventOf(execution, "StepSuspended").catch(() => assert.fail(`${floater} ${place}`));
          assert.match(error.message, /mail.* is not awaited/);
          await execution.cancel();
        }
      }
    }
  });
}

for (const input of ["now", "deferred", "running"]) {
  test(`a loser may go on after a result that it shares with the returning code: ${input}`, async () => {
    await eventOf(await start("shares", input), "WorkflowCompleted");
  });
}

for (const input of ["step", "failure"]) {
  test(`a branch that has lost its race may leave work behind: ${input}`, async (t) => {
    allowRejections(t);
    const execution = await start("loses", input);
    assert.equal((await eventOf(execution, "WorkflowCompleted")).output, "fast");
  });
}

test("a return with an unhandled failure suspends before a listener's next step", async (t) => {
  allowRejections(t);
  const worker = node.worker();
  const definition = worker.function("ending", { version, uses: [add] }, async (_, ctx) => {
    void (async () => {
      await ctx.waitForSignal("wait", add);
      await ctx.step("apply", () => {});
    })();
    await ctx.publish("started", true);
    void refuse();
  });
  await node.client.deploy(definition);
  const execution = await node.client.start("ending", null);
  await execution.signal("add");
  serve(t, worker);
  assert.match((await eventOf(execution, "StepSuspended")).error.message, /never handles the failure REFUSED/);
  assert.ok(!(await eventsOf(execution, "StepAdded")).some(({ step }) => step === "main.apply@1"));
});

test("listeners, losers and cancelled steps may be open at a return", async () => {
  const execution = await start("abandons");
  await eventOf(execution, "WorkflowCompleted");
});

for (const [input, step, end] of [
  ["loop", "main.apply@1", "WorkflowCompleted"],
  ["repeat", "main.poll@1#2.apply@1", "WorkflowCompleted"],
  ["forEach", "main.apply@1", "StepSuspended"],
]) {
  test(`a return stops an open step only if a poll has begun it: ${input}`, async () => {
    const execution = await start("listens", input);
    await eventOf(execution, "StepAdded", step);
    await execution.signal("go");
    await eventOf(execution, end);
    if (end === "StepSuspended") await execution.cancel();
  });
}

for (const isCaught of [false, true]) {
  test(`a failed background promise is listed, and ${isCaught ? "can be caught" : "blocks the return"}`, async (t) => {
    allowRejections(t);
    const execution = await start("background", isCaught);
    await execution.signal("add");
    const listed = await eventOf(execution, "StepSuspended");
    assert.match(listed.error.message, /never handles the failure REFUSED of main.apply@1/);
    await execution.signal("go");
    if (isCaught) await eventOf(execution, "StepFailed", listed.step);
    await execution.signal("go");
    if (isCaught) return void (await execution.result());
    for await (const { event } of execution.stream()) {
      assert.notEqual(event?.type, "WorkflowCompleted");
      if (event?.type === "StepSuspended" && event.step !== listed.step)
        return assert.match(event.error.message, /REFUSED/);
    }
  });
}

test("the code can catch an undecodable signal, which otherwise refunds nothing", async () => {
  const [caught, uncaught] = [await start("undecodable", true), await start("undecodable", false)];
  for (const execution of [caught, caught, caught, uncaught]) await execution.signal("due", { on: "tomorrow" });
  assert.deepEqual(await caught.result(), Array(3).fill("INVALID_INPUT"));
  assert.match((await eventOf(uncaught, "StepSuspended")).error.message, /does not match its schema: due.on/);
  assert.deepEqual(uncaught.effects, ["pay"]);
});

test("a bug in a try runs no step of its finally, so that a fix can be redriven", async () => {
  const execution = await start("cleanup", {});
  await eventOf(execution, "StepAttemptFailed");
  assert.deepEqual(execution.effects, ["lock"]);
  assert.match((await eventOf(execution, "StepSuspended")).error.message, /TypeError.*'field'/);
  isFixed = true;
  await execution.redrive();
  await execution.result();
  assert.deepEqual(execution.effects, ["lock", "work", "unlock", "log"]);
});

test("a finally runs after a failure, and its result can be used", async () => {
  const [failed, careful] = [await start("cleanup", { fails: true }), await start("careful")];
  await assert.rejects(failed.result(), { code: "REFUSED" });
  assert.deepEqual([failed.effects, await careful.result()], [["lock", "unlock", "log"], 7]);
  assert.deepEqual(await eventsOf(careful, "StepAttemptFailed"), []);
});
