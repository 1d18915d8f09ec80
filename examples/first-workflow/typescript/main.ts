import { worker } from "./worker.ts";

await worker.run();
