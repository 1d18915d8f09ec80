// Beside a loop that is stopped at a step, a publication does not show that a stored signal is handled.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { closed, dropped, flag, job, LIMIT, permit, play, start, WORKERS } from "./consumer-support.js";

const clearing = (ctx) => ctx.sleep("clearing", "1h");
const echo = (input) => input;
const untilAborted = (_, { signal }) => once(signal, "abort");

async function listen(ctx, put) {
  for (;;) {
    const item = await ctx.waitForSignal("job", job);
    put(item);
    await ctx.publish("queued", item);
  }
}

/** Each `permit` finishes one item. */
async function transfer(ctx, item) {
  await ctx.step("debit", echo, item);
  await ctx.publish("debited", item);
  await ctx.waitForSignal("permit", permit);
}

async function hold(ctx, item) {
  await ctx.publish("debited", item);
  await clearing(ctx);
}

/** Consumers whose text shows no take. Each begins with the item 1. */
const FORMS = {
  "a swapped array": (ctx, work) => {
    let items = [1];
    async function consume() {
      while (items.length > 0) {
        const batch = items;
        items = [];
        await work(ctx, Math.max(...batch));
      }
    }
    return [(item) => items.push(item), consume];
  },
  "a copied array": (ctx, work) => {
    const items = [1];
    async function consume() {
      while (items.length > 0) {
        const batch = [...items];
        items.length = 0;
        await work(ctx, Math.max(...batch));
      }
    }
    return [(item) => items.push(item), consume];
  },
  "a loop over the input before the queue": (ctx, work) => {
    const items = [];
    const input = [1];
    async function consume() {
      for (const item of input) await work(ctx, item);
      while (items.length > 0) await work(ctx, items.shift());
    }
    return [(item) => items.push(item), consume];
  },
  "a set": (ctx, work) => {
    const items = new Set([1]);
    async function consume() {
      for (const item of items) {
        await work(ctx, item);
        items.delete(item);
      }
    }
    return [(item) => items.add(item), consume];
  },
  "a take inside a conversion": (ctx, work) => {
    const items = [1];
    const queue = { take: () => items.shift() };
    async function consume() {
      while (items.length > 0) await work(ctx, Number(queue.take()));
    }
    return [(item) => items.push(item), consume];
  },
  "a repeat": (ctx, work) => {
    const items = [1];
    const consume = () =>
      ctx.repeat("items", 0, async (next) => {
        await work(ctx, items[next]);
        return { done: false, value: next + 1 };
      });
    return [(item) => items.push(item), consume];
  },
};

function peeking(ctx, work) {
  const items = [1];
  async function consume() {
    while (items.length > 0) {
      await work(ctx, items[0]);
      items.shift();
    }
  }
  return [(item) => items.push(item), consume];
}

const STOPS = {
  "the function returns": async (ctx, code) => {
    void code();
    await closed(ctx);
  },
  "the function continues as new": async (ctx, code) => {
    void code();
    await closed(ctx);
    await ctx.continueAsNew();
  },
  "it loses a native race": (ctx, code) => Promise.race([code(), closed(ctx)]).then(() => {}),
  "its scope returns": (ctx, code) => ctx.scope("day", () => STOPS["the function returns"](ctx, code)),
  "its scope is cancelled": async (ctx, code) => {
    const scope = ctx.scope("day", code);
    await closed(ctx);
    scope.cancel();
  },
  "its branch loses": (ctx, code) => ctx.race("day", { code, close: () => closed(ctx) }),
};

const beside =
  (form, work, stop = STOPS["the function returns"]) =>
  async (ctx) => {
    if (ctx.run > 1) return;
    const [put, consume] = form(ctx, work);
    void listen(ctx, put);
    await stop(ctx, consume);
  };

async function heartbeat(ctx) {
  for (;;) await hold(ctx, 1);
}

const QUEUED = "debited:1 job=2 job=3 queued:3";

for (const [mode, options] of Object.entries(WORKERS)) {
  const check = (title, code, moves, expected) =>
    test(`${title}, ${mode}`, LIMIT, async (t) => {
      const execution = await start(t, options, code);
      await play(execution, `${moves} close`);
      assert.deepEqual(await dropped(execution), expected);
    });

  for (const [title, form] of Object.entries(FORMS)) {
    check(`a stopped loop lists its published signals: ${title}`, beside(form, hold), QUEUED, [2, 3]);
  }

  for (const [title, stop] of Object.entries(STOPS)) {
    check(`a loop lists its published signals when ${title}`, beside(peeking, hold, stop), QUEUED, [2, 3]);
  }

  check("a loop that waits for an approval lists its queue", beside(peeking, transfer), QUEUED, [2, 3]);

  check(
    "the item in progress is listed, and a finished one is not",
    beside(peeking, transfer),
    `${QUEUED} permit debited:2 permit debited:3`,
    [3],
  );

  check(
    "stopped steps whose inputs have the signals list them",
    async (ctx) => {
      const items = [];
      void listen(ctx, (item) => items.push(item));
      await ctx.waitForSignal("permit", permit);
      await STOPS["it loses a native race"](ctx, async () => {
        for (;;) {
          await ctx.publish("debited", items.length);
          await Promise.all([ctx.step("book", untilAborted, items), ctx.step("book", untilAborted, [])]);
        }
      });
    },
    "job=2 job=3 queued:3 permit debited:2",
    [2, 3],
  );

  check(
    "a queue that the body of a loop's step can reach is listed",
    async (ctx) => {
      const items = [];
      void (async () => {
        for (;;) {
          items.push(await ctx.waitForSignal("job", job));
          await ctx.publish("queued", items.at(-1));
        }
      })();
      await ctx.waitForSignal("permit", permit);
      void (async () => {
        for (;;) {
          await ctx.step("debit", () => items.length);
          await hold(ctx, 1);
        }
      })();
      await closed(ctx);
    },
    "job=2 job=3 queued:3 permit debited:1",
    [2, 3],
  );

  check(
    "a heartbeat lists a published setting that no step has used",
    async (ctx) => {
      const settings = {};
      void listen(ctx, (value) => (settings.level = value));
      void heartbeat(ctx);
      await closed(ctx);
    },
    QUEUED,
    [2, 3],
  );

  check(
    "a heartbeat lists the signals that a listener has passed to a callback",
    beside((ctx) => [() => {}, () => heartbeat(ctx)]),
    QUEUED,
    [2, 3],
  );

  check(
    "a heartbeat that has used a setting in a finished step lists nothing",
    async (ctx) => {
      let level = 1;
      void listen(ctx, (value) => (level = value));
      await ctx.waitForSignal("permit", permit);
      void (async () => {
        for (;;) {
          await ctx.step("beat", echo, level);
          await hold(ctx, level);
        }
      })();
      await closed(ctx);
    },
    "job=2 job=3 queued:3 permit debited:3",
    [],
  );

  check(
    "a listener that stores nothing lists nothing beside a heartbeat",
    async (ctx) => {
      void (async () => {
        for (;;) await ctx.publish("queued", await ctx.waitForSignal("job", job));
      })();
      void heartbeat(ctx);
      await closed(ctx);
    },
    QUEUED,
    [],
  );

  check(
    "a listener that replies lists nothing beside a heartbeat",
    async (ctx) => {
      const items = [];
      void (async () => {
        for (;;) {
          const signal = await ctx.receiveSignal("job", job);
          items.push(signal.payload);
          await signal.reply(true);
          await ctx.publish("queued", signal.payload);
        }
      })();
      void heartbeat(ctx);
      await closed(ctx);
    },
    QUEUED,
    [],
  );

  check(
    "a stopped reminder lists nothing, and a stopped listener only its own signal",
    async (ctx) => {
      const items = [];
      void listen(ctx, (item) => items.push(item));
      void (async () => await clearing(ctx))();
      const throttled = ctx.scope("throttled", async () => {
        for (;;) {
          await ctx.step("audit", echo, await ctx.waitForSignal("flag", flag));
          await hold(ctx, 1);
        }
      });
      await closed(ctx);
      throttled.cancel();
    },
    `flag=9 ${QUEUED}`,
    [9],
  );
}
