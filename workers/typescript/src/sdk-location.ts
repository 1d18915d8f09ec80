import { basename } from "node:path";

/** True if a bundler has copied the SDK into a file of the application, so that its other files are not at hand. */
export const isBundled = typeof __filename !== "string" || basename(__filename) !== "sdk-location.js";
