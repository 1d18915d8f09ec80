// No signal is lost when a consumer is stopped in an item, wherever it and its listeners run.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Failure } from "../dist/src/index.js";
import { closed, dropped, flag, ignore, job, LIMIT, never, permit, play } from "./consumer-support.js";
import { Queue, start, WORKERS } from "./consumer-support.js";
import { eventOf, eventsOf } from "./function-support.js";
import { deferred } from "./support.js";

/** Each listener runs a step before it queues, so no trial finds its signal unused. */
function listen(ctx, queue) {
  for (const signal of [job, flag]) {
    void (async () => {
      for (;;) {
        const item = await ctx.waitForSignal(signal.name, signal);
        await ctx.step("audit", (it) => it, item);
        queue.put(item);
        await ctx.publish("queued", item, { key: item });
      }
    })();
  }
}

/** Only the item 1 is finished. */
async function transfer(ctx, item) {
  await ctx.step("debit", (it) => it, item);
  await ctx.publish("debited", item);
  if (item > 1) await never();
  await ctx.publish("credited", item);
}

async function consume(ctx, queue, handle = transfer) {
  for (;;) await handle(ctx, await queue.get());
}

/** Functions whose listeners and consumer are stopped at different times. */
const LAYOUTS = {
  "its scope returns": async (ctx, queue) => {
    listen(ctx, queue);
    await ctx.scope("day", async () => {
      void consume(ctx, queue);
      await closed(ctx);
    });
  },
  "its iteration returns": async (ctx, queue) => {
    listen(ctx, queue);
    await ctx.repeat("days", 0, async () => {
      void consume(ctx, queue);
      return { done: true, value: await closed(ctx) };
    });
  },
  "its scope is cancelled": async (ctx, queue) => {
    listen(ctx, queue);
    const consumer = ctx.scope("day", () => consume(ctx, queue));
    await closed(ctx);
    consumer.cancel();
  },
  "its branch loses": async (ctx, queue) => {
    listen(ctx, queue);
    await ctx.race("day", { consume: () => consume(ctx, queue), close: () => closed(ctx) });
  },
  "its scope fails": async (ctx, queue) => {
    listen(ctx, queue);
    const day = async () => {
      void consume(ctx, queue);
      await closed(ctx);
      throw new Failure("CLOSED");
    };
    await ignore(ctx.scope("day", day));
  },
  "the scope of its listeners has returned": async (ctx, queue) => {
    void consume(ctx, queue);
    const isClosed = closed(ctx);
    await ctx.scope("day", async () => {
      listen(ctx, queue);
      await isClosed;
    });
  },
  "it has opened a scope for the item": async (ctx, queue) => {
    listen(ctx, queue);
    void consume(ctx, queue, (_, item) => ctx.scope("item", () => transfer(ctx, item)));
    await closed(ctx);
  },
  "it waits for its queue in a race": async (ctx, queue) => {
    listen(ctx, queue);
    void (async () => {
      for (;;) {
        const { value } = await ctx.race("next", { item: () => queue.get(), day: () => ctx.sleep("day", "1d") });
        await transfer(ctx, value);
      }
    })();
    await closed(ctx);
  },
};

for (const [mode, options] of Object.entries(WORKERS)) {
  const check = (title, code, moves, expected) =>
    test(`${title}, ${mode}`, LIMIT, async (t) => {
      const execution = await start(t, options, code);
      await play(execution, moves);
      assert.deepEqual(await dropped(execution), expected);
    });

  for (const [title, code] of Object.entries(LAYOUTS)) {
    // The node itself lists the signals of a failed scope.
    const own = title === "its scope fails" ? [0] : [];
    const backlog = "job=1 credited:1 job=2 debited:2 flag=3 queued:3 job=4 queued:4 close";
    check(`a stopped consumer lists its backlog: ${title}`, code, backlog, [2, 3, 4, ...own]);
    check(`an idle consumer lists nothing: ${title}`, code, "job=1 credited:1 close", own);
  }

  check(
    "the second consumer of a pipeline lists its backlog",
    async (ctx, queue) => {
      const second = new Queue();
      for (const signal of [job, flag]) {
        void (async () => {
          for (;;) queue.put(await ctx.waitForSignal(signal.name, signal));
        })();
      }
      void consume(ctx, queue, async (_, item) => {
        second.put(await ctx.step("debit", (it) => it, item));
        await ctx.publish("debited", item);
      });
      void (async () => {
        for (;;) {
          const item = await second.get();
          await ctx.waitForSignal("permit", permit);
          await ctx.publish("credited", item);
        }
      })();
      await closed(ctx);
    },
    "job=1 debited:1 permit credited:1 job=2 debited:2 flag=3 debited:3 job=4 debited:4 close",
    [2, 3, 4],
  );

  check(
    "a consumer lists an item that an earlier iteration has left in the queue",
    async (ctx, queue) => {
      const isPermitted = ctx.waitForSignal("permit", permit);
      listen(ctx, queue);
      void ctx.repeat("items", 0, async () => {
        await transfer(ctx, await queue.get());
        await isPermitted;
        return { done: false };
      });
      await isPermitted;
      await closed(ctx);
    },
    "job=1 credited:1 flag=2 queued:2 permit debited:2 close",
    [1, 2],
  );

  check(
    "a consumer lists a signal that has also woken the main code",
    async (ctx, queue) => {
      const isStarted = deferred();
      listen(ctx, { put: (item) => (queue.put(item), isStarted.resolve()) });
      void consume(ctx, queue);
      await isStarted.promise;
      await closed(ctx);
    },
    "job=2 debited:2 flag=3 queued:3 close",
    [2, 3],
  );

  check(
    "a consumer that the main code has started after a signal lists its backlog",
    async (ctx, queue) => {
      listen(ctx, queue);
      await ctx.waitForSignal("permit", permit);
      void consume(ctx, queue);
      await ctx.publish("started", 1);
      await closed(ctx);
    },
    "permit started:1 job=2 debited:2 flag=3 queued:3 close",
    [2, 3],
  );

  check(
    "a consumer at an approval lists the signal that a cancelled scope has queued",
    async (ctx, queue) => {
      void (async () => {
        for (;;) {
          await ctx.publish("debited", await queue.get());
          await ctx.waitForSignal("permit", permit);
        }
      })();
      const listener = ctx.scope("day", async () => {
        queue.put(await ctx.waitForSignal("job", job));
        await ctx.waitForSignal("flag", flag);
      });
      await closed(ctx);
      listener.cancel();
    },
    "job=2 debited:2 close",
    [2],
  );

  check(
    "the loser of a race inside an item lists nothing",
    async (ctx, queue) => {
      listen(ctx, queue);
      void consume(ctx, queue, async (_, item) => {
        await ctx.race("limit", { stuck: async () => await never(), now: () => ctx.now() });
        await transfer(ctx, item);
      });
      await closed(ctx);
    },
    "job=1 credited:1 close",
    [],
  );

  check(
    "a consumer that is cancelled as it finishes its item lists nothing",
    async (ctx, queue) => {
      const isDrained = deferred();
      listen(ctx, queue);
      const handle = async (_, item) => {
        await transfer(ctx, item);
        isDrained.resolve();
        for (let hops = 0; hops < 10; hops++) await null;
      };
      const consumer = ctx.scope("day", () => consume(ctx, queue, handle));
      await isDrained.promise;
      consumer.cancel();
    },
    "job=1",
    [],
  );

  test(`a scope waits for the step of its consumer, whose listener is outside, ${mode}`, LIMIT, async (t) => {
    const isReleased = deferred();
    const execution = await start(t, options, async (ctx, queue) => {
      listen(ctx, queue);
      await ctx.scope("day", async () => {
        void consume(ctx, queue, async (_, item) => {
          void ctx.publish("debited", item);
          await ctx.step("hold", () => isReleased.promise);
          await ctx.publish("credited", item);
        });
        await closed(ctx);
        void ctx.publish("closed", 1);
      });
    });
    await play(execution, "job=2 debited:2 close closed:1");
    isReleased.resolve();
    await play(execution, "credited:2");
    assert.deepEqual(await dropped(execution), []);
  });

  test(`a failed scope reports no backlog if the function fails too, ${mode}`, LIMIT, async (t) => {
    const execution = await start(t, options, async (ctx, queue) => {
      listen(ctx, queue);
      await ctx.scope("day", async () => {
        void consume(ctx, queue);
        await closed(ctx);
        throw new Failure("CLOSED");
      });
    });
    await play(execution, "job=2 debited:2 close");
    await eventOf(execution, "StepFailed", "main");
    assert.ok((await eventsOf(execution, "StepAdded")).every(({ step }) => !step.includes("unhandled_signal")));
  });
}
