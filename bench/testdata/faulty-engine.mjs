import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defineEngine } from "@kvorum/backends/define";

/** An engine that keeps nothing, so its `get` finds nothing. `?write=` chooses a worse fault. */
export const engine = defineEngine({
  name: "faulty",
  settings: { write: ["forgets", "throws", "throws-later", "crashes", "hangs", "waits"], url: "" },

  open: ({ directory, settings }) => ({
    get() {},
    scan: () => [],
    write() {
      const error = new TypeError(`no connection to ${settings.url}`);
      if (settings.write === "forgets") return undefined;
      if (settings.write === "throws") throw error;
      if (settings.write === "crashes") process.kill(process.pid, "SIGKILL");
      if (settings.write === "throws-later") {
        setImmediate(() => {
          throw error;
        });
      }
      if (settings.write === "waits") {
        writeFileSync(join(directory, "waiting"), "");
        setInterval(() => {}, 1000);
      }
      return new Promise(() => {});
    },
  }),
});
