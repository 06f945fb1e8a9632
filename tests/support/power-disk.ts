import { type FileSystemName, PowerDisk } from "@kvorum/conformance";
import { usableFileSystems } from "./loop-disk.ts";

export { PowerDisk };

/** Those whose power this machine can cut; it is printed why not that of the others. */
export function powerFileSystems(): FileSystemName[] {
  return usableFileSystems("power losses", (directory, name) => {
    const disk = new PowerDisk(directory, name);
    try {
      // Only there is the call recent. Elsewhere its failure has to fail the tests.
      if (name === "btrfs") disk.cutPower();
    } finally {
      disk.remove();
    }
  });
}
