import { CheckedStore, COMMIT_RECORDS_MAX } from "../engines/checked-store.js";
import { type MicroCase, RECORDS, type Stage, VALUE_BYTES } from "./stage.js";

const GETS = 1000;

/** The Backend port, as the command `engines` uses it, but in one process and without intervals. */
export const ENGINE_STAGE: Stage = {
  name: "engine",
  isPerEngine: true,
  async open({ directory, engine }) {
    const options = { directory, engine, valueBytes: VALUE_BYTES, entropy: 1 };
    const store = await CheckedStore.open(options);
    while (store.revisions < RECORDS) await store.append(COMMIT_RECORDS_MAX);
    return {
      cases: [
        selfTimed("commit of 10,000 records", COMMIT_RECORDS_MAX, () =>
          store.append(COMMIT_RECORDS_MAX),
        ),
        selfTimed("commit of 1 record", 1, () => store.append(1)),
        selfTimed("get", GETS, () => store.readRandom(GETS, RECORDS)),
        selfTimed("scan of 50,000 records", RECORDS, () => store.scan(RECORDS)),
      ],
      async close() {
        // This checks what the timed commits wrote.
        await store.scan();
        await store.backend.close();
      },
    };
  },
};

/** @param run returns its milliseconds, without those of its checks */
function selfTimed(
  name: string,
  operations: number,
  run: () => number | Promise<number>,
): MicroCase {
  return { name, operations, run: async () => ({ overriddenDuration: await run() }) };
}
