/**
 * How long a test waits for something that must happen. It only ends a wait that would hang; a
 * shorter one fails on a busy machine, so tests/tidy.test.ts bans those.
 */
export const DEADLINE_MS = 60_000;
