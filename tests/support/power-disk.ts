import { type FileSystemName, PowerDisk } from "@kvorum/conformance";
import { usableFileSystems } from "./loop-disk.ts";

export { PowerDisk };

let usable: readonly FileSystemName[] | undefined;

/** Those whose power this machine can cut. A process tries once, and prints why not the others. */
export function powerFileSystems(): readonly FileSystemName[] {
  usable ??= usableFileSystems("power losses", (directory, name) => {
    const disk = new PowerDisk(directory, name);
    try {
      // Only there is the call recent. Elsewhere its failure has to fail the tests.
      if (name === "btrfs") disk.cutPower();
    } finally {
      disk.remove();
    }
  });
  return usable;
}
