/**
 * Ends the process in a Node that `engines` in package.json excludes. Each executable of the package
 * begins with a copy of this function, so it must not use anything outside itself.
 */
export function refuseOldNode() {
  const { node } = process.versions;
  const [major, minor] = node.split(".").map(Number);
  if (major > 26 || (major === 26 && minor >= 15)) return;
  console.error(`Node ${node} is too old for Kvorum: use 26.15 or later.`);
  process.exit(1);
}
