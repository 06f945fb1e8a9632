/** How the user started the bench, for texts that are meant to be typed again. */
export function programName(env: NodeJS.ProcessEnv = process.env): string {
  const isClone = env.npm_package_name === "kvorum" && env.npm_lifecycle_event?.startsWith("bench");
  return isClone ? "npm run bench --" : "kvorum-bench";
}
