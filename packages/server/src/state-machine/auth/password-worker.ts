import { parentPort } from "node:worker_threads";
import { assert, messageOf } from "@kvorum/base";
import { bcrypt } from "./bcrypt.ts";
import type { Numbered, PasswordJob, PasswordResponse } from "./password-thread.ts";

/** The thread that works on passwords, one after the other. */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
// If it can't be loaded, the thread ends and is replaced. A login must not be told "wrong password".
const library = bcrypt();
port.on("message", (job: Numbered<PasswordJob>) => port.postMessage({ ...run(job), id: job.id }));

function run({ password, ...job }: PasswordJob): PasswordResponse {
  if (job.kind === "matches") return { result: matches(password, job.hashed) };
  try {
    return { result: library.hashSync(password, job.cost) };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

/** Also false if `hashed` is not a valid hash. */
function matches(password: string, hashed: string): boolean {
  try {
    return library.verifySync(password, hashed);
  } catch {
    return false;
  }
}
