/**
 * Ends the process in a Node that `engines` in package.json excludes. Each executable of the package
 * begins with a copy of this function, so it must not use anything outside itself.
 */
export function refuseOldNode() {
  const { node } = process.versions;
  const [major, minor] = node.split(".").map(Number);
  if ((major === 20 && minor >= 19) || (major === 22 && minor >= 12) || major > 22) return;
  console.error(`Node ${node} is too old for Kvorum: use 20.19, or 22.12 and later.`);
  process.exit(1);
}
