// Plants a limit in every member that it is preloaded into: ../README.md has the commands.
//   PLANT=disk  each write to the WAL takes 20 ms longer
//   PLANT=loop  the event loop spins for 10 ms between its turns
import { open } from "node:fs/promises";
import { setTimeout } from "node:timers/promises";
import { isMainThread } from "node:worker_threads";

const plant = isMainThread && process.argv.includes("--listen-client-urls") && process.env.PLANT;

if (plant === "disk") {
  await using file = await open(import.meta.filename);
  const handles = Object.getPrototypeOf(file);
  for (const name of ["write", "writev"]) {
    const write = handles[name];
    handles[name] = async function (...args) {
      await setTimeout(20);
      return write.apply(this, args);
    };
  }
}

if (plant === "loop") {
  setInterval(() => {
    const untilMs = performance.now() + 10;
    while (performance.now() < untilMs);
  }, 1).unref();
}
