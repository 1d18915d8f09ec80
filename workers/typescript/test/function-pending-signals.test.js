// A signal that background code has received either has an effect, reaches the next run, or is an open item.
import assert from "node:assert/strict";
import { test } from "node:test";
import { closed, LIMIT, next, on, play, uses, work } from "./pending-signals-support.js";
import { deferred } from "./support.js";

const [job, pause, resume, tick] = uses;

/** Each case has its code, its moves, and what differs from no result, no item and no signal that goes back. */
function cases(table) {
  for (const [title, [body, moves, expected]] of Object.entries(table)) {
    for (const end of ["return", "continueAsNew"]) {
      for (const isRestarted of [false, true]) {
        test(`${title}: ${end}, ${isRestarted ? "restarted" : "live"}`, LIMIT, async (t) => {
          const { result = null, items = 0, back = null } = expected;
          // The node lists a signal that is in the buffer at the return.
          const outcome = end === "return" ? { items: items + Number(back !== null), back: null } : { items, back };
          assert.deepEqual(await play(t, { end, isRestarted }, body, moves), { result, ...outcome });
        });
      }
    }
  }
}

/** The body starts this background code, and has a last step. */
const beside = (background) => async (ctx) => {
  background(ctx);
  await closed(ctx);
  await work(ctx, "last");
};

async function collect(ctx) {
  const batch = [];
  while (batch.length < 3) batch.push(await next(ctx));
  return batch;
}

async function flushAll(ctx) {
  for (;;) await work(ctx, await collect(ctx));
}

const flushWhenIdle = (nextOrIdle) => async (ctx) => {
  for (let batch = []; ;) {
    const item = await nextOrIdle(ctx);
    if (item) batch.push(item);
    else await work(ctx, batch.splice(0));
  }
};
const IDLE_FORMS = {
  timeout: (ctx) => next(ctx, { timeout: "1d" }).catch(() => null),
  "native race": (ctx) => Promise.race([next(ctx), ctx.sleep("idle", "1d")]),
  race: async (ctx) => (await ctx.race("next", { job: () => next(ctx), idle: () => ctx.sleep("idle", "1d") })).value,
};
const TWO = "job=1 job=2";

cases({
  "a partial batch of a loser is listed": [
    (ctx) => Promise.race([collect(ctx), closed(ctx)]),
    `${TWO} job@3`,
    { items: 2 },
  ],
  "a partial batch of a loser that reports its progress is listed": [
    async (ctx) => {
      async function fetch() {
        const batch = [];
        while (batch.length < 3) await ctx.publish("size", batch.push(await next(ctx)));
        return batch;
      }
      await Promise.race([fetch(), closed(ctx)]);
    },
    `${TWO} job@3`,
    { items: 2 },
  ],
  "a partial batch that nothing awaits is listed": [beside((ctx) => void collect(ctx)), TWO, { items: 2 }],
  "only the partial batch of a listener is listed": [
    beside((ctx) => void flushAll(ctx).catch(() => {})),
    `${TWO} job=3 job@4 job=4 job=5`,
    { items: 2 },
  ],
  "a partial batch is listed although it equals the flushed one": [
    beside((ctx) => void flushAll(ctx)),
    "job=1 job=1 job=1 job@4 job=1",
    { items: 1 },
  ],
  ...Object.fromEntries(
    Object.entries(IDLE_FORMS).map(([form, nextOrIdle]) => [
      `a batch that waits for its idle timeout is listed, with a ${form}`,
      [beside((ctx) => void flushWhenIdle(nextOrIdle)(ctx)), TWO, { items: 2 }],
    ]),
  ),
  "a partial batch is listed although a lost timer has fired": [
    async (ctx) => {
      await ctx.waitForSignal("tick", tick);
      const limit = ctx.sleep("limit", 0);
      void (async () => {
        const first = await Promise.race([next(ctx), limit]);
        await work(ctx, first ? [first, await next(ctx)] : []);
      })();
      await ctx.sleep("rest", 1);
      await closed(ctx);
    },
    "job=1 tick close@1",
    { items: 1 },
  ],
  "a partial batch of a cancelled scope is listed": [
    async (ctx) => {
      const batch = ctx.scope("batch", () => collect(ctx));
      await closed(ctx);
      batch.cancel();
      await batch.catch(() => {});
      await work(ctx, "last");
    },
    `${TWO} batch@1.job@3`,
    { items: 2 },
  ],
  "a partial batch of an open scope is listed": [
    beside((ctx) => void ctx.scope("batch", () => collect(ctx)).catch(() => {})),
    `${TWO} batch@1.job@3`,
    { items: 2 },
  ],
  "the signals that an open scope has stored for nothing are listed": [
    async (ctx) => {
      const jobs = [];
      const store = async () => {
        for (;;) jobs.push(await next(ctx));
      };
      await beside(() => void ctx.scope("listener", store).catch(() => {}))(ctx);
    },
    `${TWO} listener@1.job@3`,
    { items: 2 },
  ],
  "a partial batch in a scope that returns is listed": [
    (ctx) => ctx.scope("day", () => beside(() => void collect(ctx))(ctx)),
    TWO,
    { items: 2 },
  ],
  "a listener that reads the clock leaves the reading of the main code as it is": [
    async (ctx) => {
      const stamps = [];
      void on(ctx, job, async () => stamps.push(await ctx.now()));
      await closed(ctx);
      await work(ctx, await ctx.now());
    },
    `${TWO} job@3`,
    { items: 2 },
  ],
  "the entries of a list that the main code has not worked off are listed": [
    async (ctx) => {
      const jobs = [];
      void on(ctx, job, (item) => jobs.push(item));
      await closed(ctx);
      return await ctx.scope("first", () => work(ctx, jobs[0]));
    },
    `${TWO} job=3`,
    { result: 1, items: 2 },
  ],
  "an entry that the main code has not worked off is listed although it equals the one before it": [
    async (ctx) => {
      const jobs = [];
      void on(ctx, job, (item) => jobs.push(item));
      await closed(ctx);
      return await work(ctx, jobs[0]);
    },
    "job=1 job=1",
    { result: 1, items: 1 },
  ],
});

const take = async (ctx) => await next(ctx);

cases({
  "a helper that returns nothing": [beside((ctx) => void (async () => void (await next(ctx)))()), "job=1", { back: 1 }],
  "a helper with a side catch": [beside((ctx) => void take(ctx).catch(() => {})), "job=1", { items: 1 }],
  "a helper with a side finally": [beside((ctx) => void take(ctx).finally(() => {})), "job=1", { items: 1 }],
  "a helper with a side then": [beside((ctx) => void take(ctx).then(() => {})), "job=1", { items: 1 }],
  "a helper with a side then, and no later step": [
    async (ctx) => (void take(ctx).then(() => {}), await closed(ctx)),
    "job=1",
    { back: 1 },
  ],
  "a helper in a Promise.all that nothing awaits": [
    beside((ctx) => void Promise.all([take(ctx)])),
    "job=1",
    { back: 1 },
  ],
  "a Promise.all that has lost to a timer": [
    async (ctx) => {
      await Promise.race([Promise.all([next(ctx), new Promise(() => {})]), ctx.sleep("limit", 0)]);
      await closed(ctx);
    },
    "close@1 job=1",
    { back: 1 },
  ],
  "a helper that other background code reads": [
    beside((ctx) => void (async (helper) => [await helper, await ctx.waitForSignal("tick", tick)])(take(ctx))),
    "job=1",
    { items: 1 },
  ],
  "a helper that the main code reads at the end": [
    async (ctx) => {
      const helper = (async () => take(ctx))();
      helper.catch(() => {});
      await closed(ctx);
      await helper;
    },
    "job=1",
    {},
  ],
});

/** Each helper stores its signal in `job`, and returns it. */
function storingHelpers(ctx) {
  let job = null;
  const box = { job: null };
  const helpers = {
    "an object pattern": async () => (({ payload: job } = await ctx.receiveSignal("job", uses[0])), job),
    "an array pattern": async () => (([job] = [await ctx.waitForSignal("job", uses[0])]), job),
    async "a loop"() {
      for (job of [await ctx.waitForSignal("job", uses[0])]);
      return job;
    },
    async "a shadowed name"() {
      job = await ctx.waitForSignal("job", uses[0]);
      return [job].map((job) => job);
    },
    async "an alias"() {
      const [target] = [box];
      return (target.job = await ctx.waitForSignal("job", uses[0]));
    },
  };
  return { helpers, stored: () => job ?? box.job };
}

for (const form of Object.keys(storingHelpers().helpers)) {
  cases({
    [`a signal that is stored with ${form} and used is handled once`]: [
      async (ctx) => {
        const { helpers, stored } = storingHelpers(ctx);
        void helpers[form]();
        await closed(ctx);
        return await work(ctx, stored());
      },
      "job=1",
      { result: 1 },
    ],
    [`a signal that a loser has stored with ${form} does not reach a later wait`]: [
      async (ctx) => {
        const { helpers, stored } = storingHelpers(ctx);
        await Promise.race([helpers[form](), ctx.now()]);
        await ctx.waitForSignal("tick", tick);
        const results = [await work(ctx, stored()), await ctx.waitForSignal("second", job)];
        return (await closed(ctx), results);
      },
      "tick@1 job=1 tick second@1 job=2",
      { result: [1, 2] },
    ],
  });
}

/** A listener sets a flag, and the main code ends with `last`. */
const withFlag = (last) => async (ctx) => {
  const state = { isCancelled: false };
  void on(ctx, job, () => (state.isCancelled = true));
  await closed(ctx);
  return await last(ctx, state);
};

cases({
  "a flag that nothing reads is listed": [withFlag((ctx) => ctx.step("last", () => null)), "job", { items: 1 }],
  "a flag in the input of a step": [withFlag((ctx, state) => work(ctx, state).then(() => null)), "job", {}],
  "a flag in the result": [withFlag((_, state) => state.isCancelled), "job job", { result: true }],
  "a flag in the length of a sleep": [
    withFlag((ctx, state) => ctx.sleep("rest", state.isCancelled ? 0 : "1d")),
    "job",
    {},
  ],
  "a flag that the body of a step reads": [
    async (ctx) => {
      let isCancelled = false;
      void (async () => (isCancelled = !!(await next(ctx))))();
      await closed(ctx);
      return await ctx.step("last", () => isCancelled);
    },
    "job=1",
    { result: true },
  ],
  "a flag that the body of a step may read is never given back": [
    async (ctx) => {
      const flags = [];
      void take(ctx).then((flag) => flags.push(flag));
      await closed(ctx);
      return await ctx.step("last", () => flags.length);
    },
    "job=1",
    { result: 1, items: 1 },
  ],
  "of two signals that set one flag, only the second goes back": [
    async (ctx) => {
      let isApproved = false;
      for (const key of [1, 2]) void next(ctx, { key }).then(() => (isApproved = true));
      await closed(ctx);
      return isApproved;
    },
    TWO,
    { result: true, back: 2 },
  ],
  "a signal that cancels a step": [
    async (ctx) => {
      const day = ctx.sleep("day", "1d");
      void on(ctx, job, () => day.cancel());
      await closed(ctx);
    },
    "job=1",
    {},
  ],
  "a pause that a resume has overwritten": [
    async (ctx) => {
      let isPaused = false;
      void on(ctx, pause, () => (isPaused = true));
      void on(ctx, resume, () => (isPaused = false));
      await closed(ctx);
      return isPaused;
    },
    "pause resume",
    { result: false },
  ],
  "a signal that goes back overwrites no other": [
    async (ctx) => {
      const ticks = [];
      void on(ctx, tick, (item) => ticks.push(item));
      await work(ctx, [await ctx.waitForSignal("pause", pause), ticks.length]);
      void take(ctx);
      await closed(ctx);
    },
    "pause close@1 tick=1 job=1",
    { items: 1, back: 1 },
  ],
  "a pause that has delayed the last step": [
    async (ctx) => {
      let gate;
      void on(ctx, pause, () => void (gate = deferred()));
      void on(ctx, resume, () => gate?.resolve());
      await ctx.waitForSignal("tick", tick);
      await gate?.promise;
      await work(ctx, "last");
      await closed(ctx);
    },
    "pause tick resume",
    {},
  ],
  "heartbeats that the code has counted": [
    async (ctx) => {
      let beats = 0;
      void on(ctx, job, () => beats++);
      await closed(ctx);
      if (beats === 0) await work(ctx, "alarm");
    },
    `${TWO} job=3`,
    {},
  ],
  "the rest of a queue whose entries only closures read": [
    async (ctx) => {
      const jobs = [];
      void on(ctx, job, (item) => void jobs.push(item));
      await closed(ctx);
      for (const item of jobs.slice(0, 2)) await ctx.step("work", () => item);
    },
    "job=1 job=2 job=3 job=4",
    { items: 2 },
  ],
  "the rest of a queue in an object whose other member a body reads": [
    (ctx) =>
      new (class {
        jobs = [];
        account = 7;
        async run() {
          void (async () => {
            for (;;) this.jobs.push(await next(ctx));
          })();
          await closed(ctx);
          await ctx.step("work", (item) => item + this.account, this.jobs.shift());
        }
      })().run(),
    TWO,
    { items: 1 },
  ],
  "a queued signal that ends a repeat": [
    async (ctx) => {
      const { promise, resolve } = Promise.withResolvers();
      const jobs = [];
      void on(ctx, job, (item) => resolve(jobs.push(item)));
      await ctx.repeat("loop", 0, async () => {
        await promise;
        return { done: true, value: null };
      });
      await closed(ctx);
    },
    "job@1 job=1 close@1",
    {},
  ],
  "the beats of a watchdog": [beside((ctx) => void watch(ctx)), "job job={} job", {}],
  "the signals of a listener that publishes": [
    beside((ctx) => void on(ctx, job, (item) => ctx.publish("last", item)).catch(() => {})),
    `${TWO} job@3`,
    {},
  ],
});

async function watch(ctx) {
  const branches = { beat: () => next(ctx), silence: () => ctx.sleep("limit", "1d") };
  while ((await ctx.race("next", branches)).winner === "beat");
  await work(ctx, "alarm");
}

test("a run that is too long for a trial lists what no code has stored or received", LIMIT, async (t) => {
  const body = async (ctx) => {
    void collect(ctx);
    await Promise.race([(async () => ctx.waitForSignal("pause", pause))(), ctx.sleep("day", "1d")]);
    for (let part = 0; part < 5; part++) await ctx.step("load", () => "x".repeat(1 << 20));
    await closed(ctx);
  };
  const { items } = await play(t, { end: "return" }, body, `${TWO} pause close@1`);
  assert.equal(items, 2);
});

/** Takes the first job of a queue, and leaves the others. */
async function firstOfQueue(ctx) {
  const jobs = [];
  void on(ctx, job, (item) => void jobs.push(item));
  await closed(ctx);
  return jobs.shift();
}

test("a run beyond the limit of the transcript gets its trial", LIMIT, async (t) => {
  let loads = 0;
  const load = () => "x".repeat(1 << 20) + loads++;
  const body = async (ctx) => {
    const first = await firstOfQueue(ctx);
    for (let part = 0; part < 5; part++) await ctx.step("load", load);
    return first;
  };
  for (const end of ["return", "continueAsNew"]) {
    assert.deepEqual(await play(t, { end }, body, `${TWO} close@1`), { result: 1, items: 1, back: null });
  }
  assert.equal(loads, 10);
});

test("a block after many steps gets its trial", LIMIT, async (t) => {
  const body = async (ctx) => {
    await Promise.all(Array.from({ length: 201 }, () => ctx.sleep("pause", "1ms")));
    return ctx.scope("batch", async () => {
      const jobs = [];
      void on(ctx, job, (item) => void jobs.push(item));
      await closed(ctx);
      return jobs.shift();
    });
  };
  const outcome = await play(t, { end: "return" }, body, "job=1 job=2 batch@1.job@3");
  assert.deepEqual(outcome, { result: 1, items: 1, back: null });
});

test("stored signals are listed if no trial reproduces the run", LIMIT, async (t) => {
  let runs = 0;
  const body = async (ctx) => [await firstOfQueue(ctx), runs++];
  assert.equal((await play(t, { end: "return" }, body, `${TWO} close@1`)).items, 2);
});

test("the trials for the iterations of a long repeat are bounded", LIMIT, async (t) => {
  let runs = 0;
  const body = async (ctx) => {
    runs++;
    await ctx.repeat("days", 0, async (_, day) => {
      const jobs = [];
      void on(ctx, job, (item) => jobs.push(item));
      await ctx.waitForSignal("tick", tick);
      return { done: day === 150, value: jobs.length };
    });
    await closed(ctx);
  };
  const { items } = await play(t, { end: "return" }, body, "job=1 tick ".repeat(150).trim());
  assert.deepEqual([items, runs < 150], [0, true]);
});
