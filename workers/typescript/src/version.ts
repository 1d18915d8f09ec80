// A bundler follows a plain `require`. The path is that of the compiled file.
// eslint-disable-next-line @typescript-eslint/no-require-imports
export const { version } = require("../../package.json") as { version: string };
