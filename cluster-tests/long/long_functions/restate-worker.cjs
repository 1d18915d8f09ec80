// The three-step workflow for Restate. The argument is the port. It is CommonJS, so that NODE_PATH finds the SDK.
const { createServer } = require("node:http2");
const { createEndpointHandler, service, workflow } = require("@restatedev/restate-sdk");

async function run(ctx, value) {
  for (let step = 0; step < 3; step++) value = await ctx.run("echo", () => value);
  return value;
}

const services = [
  workflow({ name: "three", handlers: { run } }),
  // The readiness probe.
  service({ name: "Task", handlers: { echo: async (_, input) => input } }),
];
createServer(createEndpointHandler({ services })).listen(Number(process.argv[2]), "127.0.0.1");
