// No signal is lost when a consumer is stopped in an item, although it has never had to wait for its queue.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Failure } from "../dist/src/index.js";
import { closed, dropped, flag, ignore, job, LIMIT, never, permit, play, start, WORKERS } from "./consumer-support.js";
import { deferred } from "./support.js";

/** The publication acknowledges each signal, so no trial finds it unused. */
async function listen(ctx, queue) {
  for (;;) {
    const item = await ctx.waitForSignal("job", job);
    queue.put(item);
    await ctx.publish("queued", item, { key: item });
  }
}

/** A reply acknowledges a signal even beside a stopped loop, unless the text shows that loop to be its consumer. */
async function answered(ctx, ref) {
  const signal = await ctx.receiveSignal(ref.name, ref);
  await signal.reply(true);
  return signal.payload;
}

async function transfer(ctx, item, pause) {
  await ctx.publish("debited", item);
  await pause(ctx, item);
  await ctx.publish("credited", item);
}

async function consume(ctx, queue, pause) {
  for (;;) await transfer(ctx, await queue.get(), pause);
}

const approval = (ctx) => ctx.waitForSignal("permit", permit);
const clearing = (ctx) => ctx.sleep("clearing", "1h");

/** The ways to start background code, and to stop it at the signal `close`. */
const STOPS = {
  "the function returns": async (ctx, code) => {
    void code();
    await closed(ctx);
  },
  "its scope returns": (ctx, code) => ctx.scope("day", () => STOPS["the function returns"](ctx, code)),
  "its scope is cancelled": async (ctx, code) => {
    const scope = ctx.scope("day", code);
    await closed(ctx);
    scope.cancel();
  },
  "its branch loses": (ctx, code) => ctx.race("day", { code, close: () => closed(ctx) }),
  "its scope fails": async (ctx, code) => {
    const isClosed = closed(ctx);
    const day = async () => {
      void code();
      await isClosed;
      throw new Failure("CLOSED");
    };
    await ignore(ctx.scope("day", day));
  },
};
const cancelled = STOPS["its scope is cancelled"];

/** Consumers of an array. `filled` resolves at the next signal. */
const FORMS = {
  "a loop over a condition": async (ctx, items, filled, pause) => {
    for (;;) {
      while (items.length === 0) await filled();
      const item = items.shift();
      await transfer(ctx, item, pause);
    }
  },
  "an inner loop": async (ctx, items, filled, pause) => {
    for (;;) {
      while (items.length > 0) await transfer(ctx, items.shift(), pause);
      await filled();
    }
  },
  "a test of the item": async (ctx, items, filled, pause) => {
    for (;;) {
      const item = items.shift();
      if (item === undefined) {
        await filled();
        continue;
      }
      await transfer(ctx, item, pause);
    }
  },
  "an else branch": async (ctx, items, filled, pause) => {
    for (;;) {
      const item = items.shift();
      if (item) await transfer(ctx, item, pause);
      else await filled();
    }
  },
  "an index": async (ctx, items, filled, pause) => {
    for (let next = 0; ; next++) {
      while (next === items.length) await filled();
      await transfer(ctx, items[next], pause);
    }
  },
  "an iterator": async (ctx, items, _, pause) => {
    for (const item of items) await transfer(ctx, item, pause);
  },
  "a generator": async (ctx, items, filled, pause) => {
    async function* entries() {
      for (;;) {
        while (items.length === 0) await filled();
        yield items.shift();
      }
    }
    for await (const item of entries()) await transfer(ctx, item, pause);
  },
  "a repeat": (ctx, items, filled, pause) =>
    ctx.repeat("items", 0, async () => {
      while (items.length === 0) await filled();
      await transfer(ctx, items.shift(), pause);
      return { done: false };
    }),
};

const Order = (id) => ({ id });
/** Code that gets a value from a call, and is then stopped. The listener knows `entries` by another name. */
const CALLERS = {
  "an inner function that runs a step": async (ctx) => {
    async function price(id) {
      return await ctx.step("price", () => 2, Order(id));
    }
    const cents = await price(7);
    await transfer(ctx, cents, clearing);
  },
  "a method of a step's result": async (ctx) => {
    const offer = await ctx.step("offer", () => ({ due: "2030-01-02" }));
    const day = offer.due.slice(8);
    await transfer(ctx, Number(day), clearing);
  },
};
const firstOf = (list) => list[0];
const TAKERS = {
  "an inner function with a loop": async (ctx, entries) => {
    async function take() {
      for (;;) {
        if (entries.length > 0) return entries.shift();
        await clearing(ctx);
      }
    }
    const item = await take();
    await transfer(ctx, item, clearing);
  },
  "an inner function that returns a call": async (ctx, entries) => {
    const take = async () => entries.at(0);
    const item = await take();
    await transfer(ctx, item, clearing);
  },
  "an inner function with an index": async (ctx, entries) => {
    const take = async () => entries[0];
    const item = await take();
    await transfer(ctx, item, clearing);
  },
  "an inner function that is replaced": async (ctx, entries) => {
    let take = async () => 0;
    if (entries.length > 0) take = Array.prototype.pop.bind(entries);
    const item = await take();
    await transfer(ctx, item, clearing);
  },
  "an outer function with the name of an inner one": async (ctx, entries) => {
    await ctx.scope("other", () => {
      const firstOf = () => 0;
      return firstOf();
    });
    const item = await firstOf(entries);
    await transfer(ctx, item, clearing);
  },
  "a parameter with the name of a function": async (ctx, entries) => {
    const take = async () => 0;
    await take();
    const serve = async (take) => await transfer(ctx, await take(), clearing);
    await serve(async () => entries.shift());
  },
  "a method of an alias": async (ctx, entries) => {
    const pending = entries;
    await transfer(ctx, pending.at(0), clearing);
  },
  "an inner function that passes its argument on": async (ctx, entries) => {
    const take = async (list) => firstOf(list);
    const item = await take(entries);
    await transfer(ctx, item, clearing);
  },
};

for (const [mode, options] of Object.entries(WORKERS)) {
  const check = (title, code, moves, expected) =>
    test(`${title}, ${mode}`, LIMIT, async (t) => {
      const execution = await start(t, options, code);
      await play(execution, moves);
      assert.deepEqual(await dropped(execution), expected);
    });

  for (const [title, stop] of Object.entries(STOPS)) {
    check(
      `a consumer in an item of its input lists its queue: ${title}`,
      async (ctx, queue) => {
        queue.put(1);
        void listen(ctx, queue);
        await stop(ctx, () => consume(ctx, queue, never));
      },
      "debited:1 job=2 job=3 queued:3 close",
      [2, 3],
    );
  }

  check(
    "a consumer that has come from its input to a signal lists that signal",
    async (ctx, queue) => {
      queue.put(1);
      void (async () => {
        for (;;) queue.put(await ctx.waitForSignal("job", job));
      })();
      void consume(ctx, queue, approval);
      await closed(ctx);
    },
    "debited:1 job=2 permit debited:2 close",
    [2],
  );

  for (const starter of ["the main code", "a listener"]) {
    check(
      `a consumer that ${starter} starts after the signals lists them`,
      async (ctx, queue) => {
        const isOpen = deferred();
        void listen(ctx, queue);
        const opening = ctx.waitForSignal("flag", flag);
        if (starter === "a listener") void opening.then(() => isOpen.resolve());
        else isOpen.resolve(await opening);
        await cancelled(ctx, async () => {
          await isOpen.promise;
          for (;;) await transfer(ctx, await queue.get(), clearing);
        });
      },
      "job=2 job=3 queued:3 flag debited:2 close",
      starter === "a listener" ? [2, 3, 0] : [2, 3],
    );
  }

  check(
    "a consumer lists a signal that its listener has replied to",
    async (ctx, queue) => {
      queue.put(1);
      void (async () => {
        for (;;) {
          const signal = await ctx.receiveSignal("job", job);
          queue.put(signal.payload);
          await signal.reply(true);
          await ctx.publish("queued", signal.payload);
        }
      })();
      await cancelled(ctx, () => consume(ctx, queue, clearing));
    },
    "debited:1 job=2 queued:2 close",
    [2],
  );

  check(
    "a consumer lists its queue when the function continues as new",
    async (ctx, queue) => {
      if (ctx.run > 1) return;
      queue.put(1);
      void listen(ctx, queue);
      void consume(ctx, queue, never);
      await closed(ctx);
      await ctx.continueAsNew();
    },
    "debited:1 job=2 queued:2 close",
    [2],
  );

  for (const [title, form] of Object.entries(FORMS)) {
    const code = (pause) => async (ctx) => {
      const items = [1];
      let arrival = deferred();
      void (async () => {
        for (;;) {
          items.push(await ctx.waitForSignal("job", job));
          arrival.resolve();
          arrival = deferred();
          await ctx.publish("queued", items.at(-1));
        }
      })();
      const isPermitted = deferred();
      const hold = (_, item) => (item === 1 ? isPermitted.promise : pause());
      const consumer = ctx.scope("day", () => form(ctx, items, () => arrival.promise, hold));
      isPermitted.resolve(await approval(ctx));
      await closed(ctx);
      consumer.cancel();
    };
    const moves = "debited:1 job=2 queued:2 permit debited:2";
    check(`a busy consumer lists its item: ${title}`, code(never), `${moves} close`, [2]);
    check(
      `a consumer that has caught up lists nothing: ${title}`,
      code(() => {}),
      `${moves} credited:2 close`,
      [],
    );
  }

  for (const [title, moves] of Object.entries({
    "has caught up": "debited:1 job=2 queued:2 flag credited:2 close",
    "was woken": "flag credited:1 job=2 credited:2 close",
  })) {
    check(
      `the caller of an idle consumer that ${title} lists nothing`,
      async (ctx, queue) => {
        const isCleared = deferred();
        queue.put(1);
        const listener = listen(ctx, queue);
        const day = ctx.scope("day", async () => {
          const pause = () => isCleared.promise;
          await consume(ctx, queue, pause);
        });
        isCleared.resolve(await ctx.waitForSignal("flag", flag));
        await Promise.race([closed(ctx), listener]);
        day.cancel();
      },
      moves,
      [],
    );
  }

  check(
    "a consumer that a listener has started lists the later signals",
    async (ctx) => {
      const items = [];
      let draining;
      async function drain() {
        while (items.length > 0) await transfer(ctx, items.shift(), never);
      }
      void (async () => {
        for (;;) {
          items.push(await ctx.waitForSignal("job", job));
          draining ??= drain();
          await ctx.publish("queued", items.length);
        }
      })();
      await closed(ctx);
    },
    "job=2 debited:2 job=3 queued:1 close",
    [2, 3],
  );

  for (const [title, caller] of Object.entries({ ...CALLERS, ...TAKERS })) {
    check(
      `stopped code with a value lists ${title in TAKERS ? "the queue" : "nothing"}: ${title}`,
      async (ctx) => {
        const items = [];
        void (async () => {
          for (;;) await ctx.publish("queued", items.push(await ctx.waitForSignal("job", job)));
        })();
        await approval(ctx);
        await cancelled(ctx, () => caller(ctx, items));
      },
      "job=2 queued:1 permit debited:2 close",
      title in TAKERS ? [2] : [],
    );
  }

  check(
    "stopped code with a value lists nothing: a function beside it",
    async (ctx, queue) => {
      const price = async () => await ctx.step("price", () => 1);
      void listen(ctx, queue);
      await cancelled(ctx, async () => {
        const cents = await price();
        await transfer(ctx, cents, clearing);
      });
    },
    "debited:1 job=2 queued:2 close",
    [],
  );

  check(
    "a stopped heartbeat lists no answered entry of a list",
    async (ctx) => {
      const notes = [];
      void (async () => {
        for (;;) await ctx.publish("queued", notes.push(await answered(ctx, job)));
      })();
      await cancelled(ctx, async () => {
        for (let beats = 1; ; beats++) {
          await ctx.publish("beat", beats);
          await clearing(ctx);
        }
      });
    },
    "beat:1 job=2 queued:1 close",
    [],
  );

  check(
    "a stopped loop over other items lists no answered entry of a list",
    async (ctx) => {
      const notes = [];
      const lines = [1, 2];
      void (async () => {
        for (;;) await ctx.publish("queued", notes.push(await answered(ctx, job)));
      })();
      await cancelled(ctx, async () => {
        for (const line of lines) await transfer(ctx, line, clearing);
      });
    },
    "debited:1 job=2 queued:1 close",
    [],
  );

  check(
    "a stopped consumer of its input lists no answered setting",
    async (ctx, queue) => {
      const settings = { limit: 0 };
      queue.put(1);
      void (async () => {
        for (;;) {
          settings.limit = await answered(ctx, flag);
          await ctx.publish("limit", settings.limit);
        }
      })();
      await cancelled(ctx, () => consume(ctx, queue, clearing));
    },
    "debited:1 flag=5 limit:5 close",
    [],
  );
}
