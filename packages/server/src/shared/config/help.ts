import { gates } from "./feature-gates.ts";
import { type Flag, flags, type Section } from "./flags.ts";
import { environmentName } from "./sources/environment.ts";

/** In the order of `--help`, which leaves out the flags of etcd 2 in "Legacy". */
export const SECTIONS: readonly Section[] = [
  "Kvorum",
  "Member",
  "Clustering",
  "Security",
  "Auth",
  "Profiling and monitoring",
  "Logging",
  "Distributed tracing",
  "Features",
  "Unsafe",
  "General",
];

/** The short text that goes to stderr after a wrong flag and beside `--help`. */
export const usageText = `Usage:

  kvorum [flags]
    Run a server. Every flag is also read from the environment, for example --data-dir from
    ${environmentName("data-dir")}. Setting both a flag and its variable is an error.

  kvorum --config-file FILE
    Run a server from a YAML file. Other flags and the environment are ignored, but a setting of
    TLS, authentication or backup there fails the start. Durations without a unit are whole
    nanoseconds, except the milliseconds of heartbeat-interval and election-timeout.

  kvorum cluster [--help]
    Run a cluster of three members on this machine, until Ctrl-C.

  kvorum --version
    Print the version.

  kvorum --help
    Print all flags.
`;

const LEGACY_TEXT = `Flags, variables and keys of etcd 3.4 to 3.6, such as --experimental-initial-corrupt-check, are
translated to their successors, with a warning.
`;

/** The list of all flags that `--help` writes to stdout. */
export function helpText(): string {
  return [...SECTIONS.map(sectionText), LEGACY_TEXT].join("\n");
}

function sectionText(section: Section): string {
  const rows = flags.filter((flag) => flag.section === section && !flag.fileOnly);
  return `${section}:\n${rows.map(flagText).join("")}`;
}

/** A flag's help, followed by its status unless it is supported. */
export function flagHelp(flag: Flag): string {
  const marks = {
    supported: "",
    ignored: " Accepted and ignored.",
    unsupported: " Not supported: only the default is accepted.",
  };
  return flag.help + marks[flag.status];
}

function flagText(flag: Flag): string {
  const text = `  --${flag.name} '${flag.default}'\n    ${flagHelp(flag)}\n`;
  return flag.type === "gates" ? text + gatesText() : text;
}

function gatesText(): string {
  const marks = { supported: "", ignored: ", ignored", unsupported: ", not supported" };
  return Object.entries(gates)
    .map(([name, gate]) => {
      const mark = marks[gate.status];
      return `      ${name} (${gate.stage.toLowerCase()}, default ${gate.default}${mark})\n`;
    })
    .join("");
}
