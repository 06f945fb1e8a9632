import { fileURLToPath } from "node:url";
import type { Program } from "./cluster-member.ts";
import { NO_REPAIR } from "./no-repair.ts";
import { KVORUM, serverEnv } from "./processes.ts";

const LITTLE_MEMORY = new URL("little-memory.mjs", import.meta.url);

/** A member on stalling-engine.mjs. With little memory, its write buffer takes 16 MiB, not 64. */
export const STALLING: Program = {
  kind: "kvorum",
  engine: fileURLToPath(new URL("stalling-engine.mjs", import.meta.url)),
  command: () => [
    "env",
    `NODE_OPTIONS=${serverEnv().NODE_OPTIONS} --import=${LITTLE_MEMORY}`,
    KVORUM,
    NO_REPAIR,
  ],
};

/** After so many puts of a megabyte, such a member applies nothing while its engine stalls. */
export const OVERFLOW_MEGABYTES = 25;
