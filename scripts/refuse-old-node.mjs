/**
 * Ends the process in a Node that the bundler does not run in. There npm leaves out the bundler's native
 * part, whose own message blames npm. Source: `engines` of rolldown and vite.
 */
export function refuseOldNode() {
  const { node } = process.versions;
  const [major, minor] = node.split(".").map(Number);
  if ((major === 20 && minor >= 19) || (major === 22 && minor >= 12) || major > 22) return;
  console.error(
    `Node ${node} can't build Kvorum: use 20.19, or 22.12 and later. What "npm pack" makes there ` +
      "runs in 20.10 and later.",
  );
  process.exit(1);
}
