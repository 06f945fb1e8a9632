// The flags of a script that has no others to pass on.
import { parseArgs } from "node:util";

/** Ends the process with `usage` at --help, at a wrong flag, and where --rounds or --seed is no number. */
export function readFlags(usage, options) {
  const refuse = (message) => {
    process.stderr.write(`${message}\n\nUsage: ${usage}\n`);
    process.exit(2);
  };
  let values;
  try {
    ({ values } = parseArgs({ options: { ...options, help: { type: "boolean", short: "h" } } }));
  } catch (error) {
    refuse(error.message);
  }
  if (values.help) {
    process.stdout.write(`Usage: ${usage}\n`);
    process.exit(0);
  }
  for (const name of ["rounds", "seed"]) {
    if (!/^\d+$/.test(values[name])) refuse(`--${name} must be a number, not ${values[name]}`);
  }
  return values;
}
