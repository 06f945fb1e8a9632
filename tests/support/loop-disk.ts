import { scratchDirectory } from "@kvorum/base/testing";
import { FILE_SYSTEMS, type FileSystemName, LoopDisk } from "@kvorum/conformance";

export { type FileSystemName, LoopDisk };

/**
 * The file systems on which `probe` works here; it is printed why the others don't.
 * KVORUM_TEST_FILE_SYSTEMS=xfs,btrfs names those to try.
 * @param purpose what is skipped without them
 */
export function usableFileSystems(
  purpose: string,
  probe = (directory: string, name: FileSystemName) => new LoopDisk(directory, name).remove(),
): FileSystemName[] {
  const known: readonly string[] = FILE_SYSTEMS;
  const names = process.env.KVORUM_TEST_FILE_SYSTEMS?.toLowerCase().split(",") ?? known;
  return names.filter((name): name is FileSystemName => {
    if (!known.includes(name)) {
      throw new Error(`KVORUM_TEST_FILE_SYSTEMS has "${name}": choose from ${known.join(", ")}`);
    }
    try {
      probe(scratchDirectory("probe"), name as FileSystemName);
      return true;
    } catch (error) {
      console.log(`skipped: ${purpose} on ${name}, for want of root or of support: ${error}`);
      return false;
    }
  });
}
