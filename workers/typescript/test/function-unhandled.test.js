// A signal that the code may not have handled stays consumed, and is listed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef } from "../dist/src/index.js";
import { eventOf, eventsOf, sharedNode } from "./function-support.js";
import { deferred, version } from "./support.js";

const node = sharedNode();
const uses = ["job", "flag", "close", "unsent"].map((name) => signalRef(name));
const [job, flag, close, unsent] = uses;
const WORKERS = { live: {}, replayed: { maxIdleFunctions: 0 } };
const LIMIT = { timeout: 20_000 };
const never = () => new Promise(() => {});
const work = (ctx, input) => ctx.step("work", (it) => it, input);
let count = 0;

/** Each move is a signal to send, or a step to wait for. Returns the waits that the first run has listed. */
async function play(t, options, code, moves) {
  const worker = node.worker(options);
  const execution = await node.start(t, worker, worker.function(`f${count++}`, { version, uses }, code));
  for (const move of moves.split(" ")) {
    if (move.includes("@")) await eventOf(execution, "StepAdded", `main.${move}`);
    else await execution.signal(move.split("=")[0], Number(move.split("=")[1] ?? 1));
  }
  const result = await execution.result();
  const listed = [];
  for await (const { type, step, input } of execution.history({ run: 1 })) {
    if (type === "StepAdded" && step.includes(".unhandled_signal@")) listed.push(input.slice("main.".length));
  }
  return { execution, result, listed };
}

async function on(ctx, signal, handle) {
  for (;;) await handle(await ctx.waitForSignal(signal.name, signal));
}

class Queue {
  #items = [];
  #filled = deferred();
  total = 0;

  put(item) {
    this.total += item;
    this.#items.push(item);
    this.#filled.resolve();
  }

  async get() {
    while (this.#items.length === 0) await (this.#filled = deferred()).promise;
    return this.#items.shift();
  }
}

function consume(ctx, handle) {
  const queue = new Queue();
  void on(ctx, job, (item) => queue.put(item));
  void (async () => {
    for (;;) await handle(await queue.get());
  })();
}

/** Background code, and the waits that are listed after two jobs and a flag. */
const BACKGROUNDS = {
  "an endless poll": [
    (ctx) =>
      on(ctx, job, async () => {
        for (;;) await ctx.sleep("poll", 1);
      }),
    ["job@1"],
  ],
  "a gate that stays closed": [(ctx) => on(ctx, job, never), ["job@1"]],
  "a gate that is a wait of other code": [
    (ctx) => {
      const gate = ctx.waitForSignal("gate", unsent);
      return on(ctx, job, async () => await gate);
    },
    ["job@1"],
  ],
  "detached handlers behind the lock of a poll": [
    (ctx) => {
      let lock = ctx.sleep("poll", "1d");
      return on(ctx, job, (item) => void (lock = lock.then(() => work(ctx, item))));
    },
    ["job@1", "job@2"],
  ],
  "a gate with a time limit": [
    (ctx) => on(ctx, job, () => Promise.race([never(), ctx.sleep("limit", "1d")])),
    ["job@1"],
  ],
  "a blocked consumer": [(ctx) => consume(ctx, never), ["job@1", "job@2"]],
  "a blocked handler of a race": [
    async (ctx) => {
      await ctx.race("next", { job: () => ctx.waitForSignal("wait", job), day: () => ctx.sleep("day", "1d") });
      await never();
    },
    ["next@1.job@1"],
  ],
  "a blocked listener that has lost a race": [(ctx) => Promise.race([on(ctx, job, never), ctx.now()]), ["job@1"]],
  "a handler that waits for an approval": [
    async (ctx) => {
      for (;;) {
        const item = await ctx.waitForSignal("job", job);
        await ctx.waitForSignal("approval", unsent);
        await work(ctx, item);
      }
    },
    ["job@1"],
  ],
  "a handler that waits for a second approval": [
    (ctx) =>
      on(ctx, job, async (item) => {
        await ctx.waitForSignal("first", flag);
        await ctx.race("second", { yes: () => ctx.waitForSignal("wait", unsent), no: () => ctx.sleep("day", "1d") });
        await work(ctx, item);
      }),
    ["job@1", "first@1"],
  ],
  "a handler that waits for an approval in its second round": [
    (ctx) => on(ctx, job, async (item) => (await ctx.waitForSignal("approval", flag), await work(ctx, item))),
    ["job@2"],
  ],
  "a handler that stores its signal after an approval": [
    async (ctx, approved = []) => {
      for (;;) {
        const item = await ctx.waitForSignal("job", job);
        await ctx.waitForSignal("approval", unsent);
        approved.push(item);
      }
    },
    ["job@1"],
  ],
  "detached handlers that wait for an approval": [
    (ctx) => on(ctx, job, (item) => void (async () => work(ctx, [item, await ctx.waitForSignal("ok", unsent)]))()),
    ["job@1", "job@2"],
  ],
  "a consumer that waits for an approval": [
    (ctx) => consume(ctx, () => ctx.waitForSignal("approval", unsent)),
    ["job@1", "job@2"],
  ],
  "a handler that has had its approval": [
    (ctx) => on(ctx, flag, async (item) => (await ctx.waitForSignal("approval", job), await work(ctx, item))),
    [],
  ],
  "a listener that another signal has started": [
    async (ctx) => {
      await ctx.waitForSignal("start", flag);
      for (;;) await work(ctx, await ctx.waitForSignal("next", unsent));
    },
    ["start@1"],
  ],
  "a loop that is paused": [
    async (ctx, state = {}) => {
      for (;;) {
        const reason = await ctx.waitForSignal("pause", flag);
        state.pause = reason;
        await ctx.waitForSignal("resume", unsent);
        state.pause = null;
      }
    },
    ["pause@1"],
  ],
  "a loop that is paused for the second time": [
    async (ctx) => {
      for (;;) {
        await ctx.waitForSignal("pause", job);
        await ctx.publish("paused", true);
        await ctx.waitForSignal("resume", flag);
        await ctx.publish("paused", false);
      }
    },
    [],
  ],
  "a loop in a scope that has had its approval": [
    (ctx) =>
      ctx.scope("listener", () =>
        on(ctx, flag, async (item) => (await ctx.waitForSignal("approval", job), await work(ctx, item))),
      ),
    [],
  ],
  "a loop over a race of signals": [
    async (ctx) => {
      const branches = { job: () => ctx.waitForSignal("wait", job), flag: () => ctx.waitForSignal("wait", flag) };
      for (;;) await work(ctx, await ctx.race("next", branches));
    },
    [],
  ],
  "a loop over a native race of helpers": [
    async (ctx) => {
      const nextJob = async () => await ctx.waitForSignal("job", job);
      const nextOther = async () => await ctx.waitForSignal("other", unsent);
      for (;;) await work(ctx, await Promise.race([nextJob(), nextOther(), ctx.waitForSignal("flag", flag)]));
    },
    [],
  ],
  "a handler that has given up an approval": [
    (ctx) => on(ctx, job, () => Promise.race([ctx.waitForSignal("approval", unsent), ctx.now()])),
    ["job@1", "job@2"],
  ],
  "a listener at its wait": [(ctx) => on(ctx, job, (item) => work(ctx, item)), []],
  "a listener at another wait": [
    async (ctx) => {
      const take = async (name) => await ctx.waitForSignal(name, job);
      for (const name of ["first", "second"]) await work(ctx, await take(name));
      await Promise.race([take("third"), ctx.sleep("day", "1d"), never()]);
    },
    [],
  ],
  "a listener in a repeat": [
    (ctx) =>
      ctx.repeat("turns", 0, async () => ({
        done: false,
        value: await work(ctx, await ctx.waitForSignal("job", job)),
      })),
    [],
  ],
  "a consumer at its empty queue": [(ctx) => consume(ctx, (item) => work(ctx, item)), []],
  "a consumer that a signal has let pass": [
    (ctx) => {
      const gate = deferred();
      void on(ctx, flag, gate.resolve);
      consume(ctx, async (item) => (await gate.promise, await work(ctx, item)));
    },
    [],
  ],
  "a handler that has given up a condition": [
    (ctx) => on(ctx, job, () => Promise.race([(async () => await never())(), ctx.now()])),
    ["job@1", "job@2"],
  ],
  "a cancelled handler": [
    (ctx) => {
      const handler = ctx.scope("handler", () => on(ctx, job, never));
      void handler.catch(() => {});
      return on(ctx, flag, handler.cancel);
    },
    [],
  ],
};

for (const [mode, options] of Object.entries(WORKERS)) {
  for (const [title, [background, expected]] of Object.entries(BACKGROUNDS)) {
    const end = mode === "live" ? "return" : "continueAsNew";
    test(`${end} lists unfinished handling and unused signals: ${title}, ${mode}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        if (ctx.run > 1) return;
        void background(ctx)?.catch(() => {});
        await ctx.waitForSignal("close", close);
        await ctx.sleep("settle", 200);
        await ctx.publish("closed", true);
        if (end !== "return") await ctx.continueAsNew(null);
      };
      assert.deepEqual((await play(t, options, code, "close@1 job job flag close")).listed, expected);
    });
  }

  test(`a scope lists its own unfinished handling, ${mode}`, LIMIT, async (t) => {
    const code = async (_, ctx) => {
      await ctx.scope("day", async () => {
        void on(ctx, job, never);
        await ctx.waitForSignal("close", close);
      });
      await ctx.sleep("night", 50);
    };
    const { execution, listed } = await play(t, options, code, "day@1.close@1 job close");
    assert.deepEqual(listed, ["day@1.job@1"]);
    const { ledgers } = await node.client.stub.getEffects({ executionId: execution.id });
    assert.deepEqual(
      ledgers[0].openItems.map(({ kind }) => kind),
      ["dropped_signal"],
    );
    assert.ok((await eventsOf(execution, "StepAdded")).some(({ step }) => step.startsWith("main.day@1.unhandled_")));
  });

  test(`a loop after the function's own signal is not listed, ${mode}`, LIMIT, async (t) => {
    const code = async (_, ctx) => {
      await ctx.waitForSignal("job", job);
      void (async () => {
        for (;;) await ctx.sleep("poll", "1d");
      })();
      await ctx.waitForSignal("close", close);
    };
    assert.deepEqual((await play(t, options, code, "job close")).listed, []);
  });

  test(`purchases that a listener has declined are listed, and not billed later, ${mode}`, LIMIT, async (t) => {
    const code = async (bills, ctx) => {
      let [spent, isFrozen] = [0, false];
      void on(ctx, job, (cents) => (spent += isFrozen ? 0 : cents));
      void on(ctx, flag, () => (isFrozen = true));
      await (ctx.run === 1 ? ctx.waitForSignal("close", close) : ctx.sleep("month", 200));
      return ctx.run === 1 ? ctx.continueAsNew(() => [spent]) : [...bills, spent];
    };
    const { result, listed } = await play(t, options, code, `close@1 job=10 flag ${"job=500 ".repeat(12)}close`);
    assert.deepEqual(result, [10, 0]);
    assert.deepEqual(
      listed,
      Array.from({ length: 12 }, (_, index) => `job@${index + 2}`),
    );
  });
}

async function fill(ctx, queue) {
  queue.put(await ctx.waitForSignal("job", job));
  await ctx.sleep("hold", "1d");
}

const take = async (ctx) => await ctx.waitForSignal("job", job);
const inbox = { next: async (ctx) => await take(ctx) };

/** The losing branch of a race, and whether it stores its signal. */
const BRANCHES = {
  "a method": [
    (ctx, queue) => async () => {
      queue.put(await ctx.waitForSignal("job", job));
      await ctx.sleep("hold", "1d");
    },
    true,
  ],
  "a function": [
    (ctx, queue, put = (item) => queue.put(item)) =>
      async () => {
        const item = await take(ctx);
        put(item);
        await ctx.sleep("hold", "1d");
      },
    true,
  ],
  "a helper that stores": [(ctx, queue) => () => fill(ctx, queue), true],
  "helpers that only wait": [
    (ctx) => async () => {
      const item = await inbox.next(ctx);
      ctx.log.info(JSON.stringify(item));
      await ctx.sleep("hold", "1d");
      return item;
    },
    false,
  ],
};

for (const [title, [branchOf, stores]] of Object.entries(BRANCHES)) {
  test(`the signal of a losing branch counts once: ${title}`, LIMIT, async (t) => {
    const code = async (_, ctx) => {
      const queue = new Queue();
      await ctx.race("period", { fill: branchOf(ctx, queue), close: () => ctx.waitForSignal("close", close) });
      return [queue.total, await ctx.waitForSignal("later", job)];
    };
    const { result } = await play(t, {}, code, "job=100 period@1.fill@1.hold@1 job=1 close");
    assert.deepEqual(result, stores ? [100, 1] : [0, 100]);
  });
}

for (const stores of [true, false]) {
  test(`a replay skips the iterations of a long repeat unless they call an outer object: ${stores}`, async (t) => {
    const replayed = [];
    const code = async (_, ctx) => {
      const queue = new Queue();
      const storing = async (turn) => {
        queue.put(await ctx.step("fetch", () => 1));
        await ctx.publish("turn", turn);
        return { done: turn === 300, value: turn + 1 };
      };
      const plain = async (turn) => {
        await ctx.step("fetch", () => queue.total);
        await ctx.publish("turn", Math.max(turn, 1));
        return { done: turn === 300, value: turn + 1 };
      };
      await ctx.repeat("turns", 1, stores ? storing : plain);
      await ctx.sleep("pause", 200);
      return queue.total;
    };
    const options = { maxIdleFunctions: 0, onReplay: ({ steps }) => replayed.push(steps) };
    const { result } = await play(t, options, code, "pause@1");
    assert.deepEqual([result, replayed.at(-1) > 500], stores ? [300, true] : [0, false]);
  });
}

for (const [mode, options] of Object.entries(WORKERS)) {
  test(`${mode}: a signal that a listener's scope has stored does not reach the next run`, LIMIT, async (t) => {
    const code = async (before, ctx) => {
      if (ctx.run > 1) return [before, await ctx.waitForSignal("later", job)];
      const queue = new Queue();
      const fill = async () => {
        queue.put(await ctx.waitForSignal("job", job));
        await ctx.sleep("cooling_off", 10);
      };
      void (async () => {
        for (;;) await ctx.scope("fill", fill);
      })();
      await queue.get();
      return ctx.continueAsNew(() => queue.total);
    };
    assert.deepEqual((await play(t, options, code, "job=100 job=1")).result, [100, 1]);
  });
}

const PAUSED_LOSERS = [
  ["now", "job=1 flag=2", 1, []],
  ["now", "flag=2 job=1", 2, ["job@1"]],
  ["sleep", "job=1 flag=2", 2, ["job@1"]],
  ["publish", "job=1 flag=2", 2, ["job@1"]],
];

for (const [mode, options] of Object.entries(WORKERS)) {
  for (const [pause, moves, ...expected] of PAUSED_LOSERS) {
    test(`the signal of a loser that has only paused is listed: ${pause}, ${moves}, ${mode}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        async function fetch() {
          const value = await ctx.waitForSignal("job", job);
          await (pause === "now" ? ctx.now() : ctx.sleep("pause", 1));
          if (pause === "publish") await ctx.publish("value", value);
          return value;
        }
        await ctx.waitForSignal("close", close);
        const value = await Promise.race([fetch(), ctx.waitForSignal("flag", flag)]);
        await ctx.sleep("rest", 50);
        await ctx.now();
        return value;
      };
      const { result, listed } = await play(t, options, code, `${moves} close`);
      assert.deepEqual([result, listed], expected);
    });
  }
}

const nextJob = (ctx) => ctx.waitForSignal("job", job);
/**
 * Each helper, the signal that the next wait gets, and the number of listed signals. A last entry is that
 * number at the end of the function, where no later code can read `seen`.
 */
const UNREAD_HELPERS = [
  ["then", (ctx) => nextJob(ctx).then((value) => ({ value })), 1, 0],
  ["tagged", async (ctx) => ["job", await ctx.waitForSignal("job", job)], 1, 0],
  ["passed on", async (ctx) => ctx.waitForSignal("job", job), 1, 0],
  ["raced", async (ctx) => await ctx.race("next", { job: () => ctx.waitForSignal("job", job) }), 1, 0],
  ["raced in a helper", async (ctx) => await ctx.race("next", { job: () => nextJob(ctx) }), 1, 0],
  ["stamped", async (ctx) => [await ctx.waitForSignal("job", job), await ctx.now()], 2, 1],
  ["in doubt", (ctx, seen) => nextJob(ctx).then((value) => [seen.includes(value)]), 2, 1],
  ["pushed", (ctx, seen) => nextJob(ctx).then((value) => seen.push(value)), 2, 0, 1],
  ["assigned", (ctx, seen) => nextJob(ctx).then((value) => (seen[0] = value)), 2, 0, 1],
  ["discarded", async (ctx) => void (await ctx.waitForSignal("job", job)), 1, 0],
];

for (const [mode, options] of Object.entries(WORKERS)) {
  for (const [[name, helper, later, inScope, atEnd = inScope], end] of UNREAD_HELPERS.flatMap((it) =>
    [0, 1].map((end) => [it, end]),
  )) {
    const title = `${name}, ${end ? "continueAsNew" : "return"}, ${mode}`;
    test(`the signal of a helper whose result is unread goes back or is listed: ${title}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        async function prefetch() {
          void helper(ctx, []);
          await ctx.sleep("rest", 50);
          for (const number of [1, 2, 3]) await work(ctx, number);
        }
        if (ctx.run === 1) {
          await ctx.waitForSignal("close", close);
          await (end ? prefetch() : ctx.scope("prefetch", prefetch));
          if (end) await ctx.continueAsNew(0);
        }
        return await ctx.waitForSignal("later", job);
      };
      const { result, listed } = await play(t, options, code, "job=1 job=2 close");
      assert.deepEqual([result, listed.length], [later, end ? atEnd : inScope]);
    });
  }
}

for (const [mode, options] of Object.entries(WORKERS)) {
  test(`the signal of a paused loser is listed, even if it may have been stored: ${mode}`, LIMIT, async (t) => {
    const code = async (_, ctx) => {
      const seen = [];
      async function fetch() {
        const value = await ctx.waitForSignal("job", job);
        await ctx.sleep("pause", 1);
        return seen.includes(value);
      }
      await ctx.waitForSignal("close", close);
      const fetched = fetch();
      const flagged = await ctx.waitForSignal("flag", flag);
      const value = await Promise.race([flagged, fetched]);
      await ctx.sleep("rest", 50);
      await ctx.now();
      return value;
    };
    const { result, listed } = await play(t, options, code, "job=1 flag=2 close");
    assert.deepEqual([result, listed], [2, ["job@1"]]);
  });
}
