// docs/reference/flags.md, from the tables behind each program's command line.
import { goDuration } from "@kvorum/base";
import { FLAGS as BENCH_FLAGS, VERBS } from "../../../bench/src/commands/command-line/flags.ts";
import { helpText as benchHelp } from "../../../bench/src/commands/command-line/program.ts";
import type { Flags, FlagValue, Flag as ToolFlag } from "../../../packages/ctl/src/cli/flags.ts";
import type { Tool } from "../../../packages/ctl/src/cli/program.ts";
import { isGroup, type Verb } from "../../../packages/ctl/src/cli/verb.ts";
import { kvorumctl } from "../../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { kvorumutl } from "../../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { gates } from "../../../packages/server/src/shared/config/feature-gates.ts";
import { type Flag, flags } from "../../../packages/server/src/shared/config/flags.ts";
import { flagHelp, SECTIONS } from "../../../packages/server/src/shared/config/help.ts";
import {
  type LegacyFlag,
  legacyFlags,
} from "../../../packages/server/src/shared/config/legacy/legacy-flags.ts";
import { environmentNames } from "../../../packages/server/src/shared/config/sources/environment.ts";
import { code, codeBlock, page, prose, table } from "./markdown.ts";

const TOOLS: readonly Tool<unknown>[] = [kvorumctl, kvorumutl];

export function flagsPage(): string {
  return page([
    "# Flags",
    "The flags of the server [kvorum](#kvorum), the client [kvorumctl](#kvorumctl), the offline " +
      "tool [kvorumutl](#kvorumutl), and [kvorum-bench](#kvorum-bench). Each program takes " +
      "`--version`, and each program and command takes `--help`.",
    ...serverBlocks(),
    ...TOOLS.flatMap(toolBlocks),
    "## kvorum-bench",
    codeBlock(benchHelp(undefined)),
    ...VERBS.filter((verb) => verb !== "readme").flatMap((verb) => [
      `### kvorum-bench ${verb}`,
      codeBlock(benchHelp(verb)),
    ]),
  ]);
}

/** The flags of all four programs, without dashes. */
export function flagNames(): string[] {
  const toolFlags = TOOLS.flatMap((tool) => [
    tool.globals,
    ...commandsOf(tool).map(({ verb }) => verb.flags),
  ]);
  return [
    ...[...flags, ...legacyFlags].filter((flag) => !flag.fileOnly).map((flag) => flag.name),
    ...[...toolFlags, BENCH_FLAGS].flatMap((named) => Object.keys(named)),
  ];
}

/** The commands of kvorumctl, kvorumutl and the bench, such as "get" and "member add". */
export function commandNames(): string[] {
  return [...TOOLS.flatMap(commandsOf).map(({ name }) => name), ...VERBS];
}

function serverBlocks(): string[] {
  const inSection = (section: string) => flags.filter((flag) => flag.section === section);
  const header = ["flag", "default", "variable", "configuration key", "meaning"];
  const gateStatus = { supported: "supported", ignored: "ignored", unsupported: "not supported" };
  return [
    "## kvorum",
    "Give a setting as a flag or as its environment variable; giving both is an error. Where two " +
      "variables are listed, the first takes precedence.",
    "With `--config-file`, only the keys of that YAML file count; the start fails if a " +
      "protection or the data directory would be lost by that. A dot in a key stands for " +
      "nesting. In the file, a duration without a unit is in nanoseconds.",
    ...SECTIONS.flatMap((section) => [
      section === "Kvorum" ? "### Kvorum's own flags" : `### ${section}`,
      table(header, inSection(section).map(serverRow)),
    ]),
    "### Feature gates",
    "Set them with `--feature-gates`. An ignored gate is accepted with a warning. A gate that is " +
      "not supported must keep its default.",
    table(
      ["gate", "stage", "default", "status"],
      Object.entries(gates).map(([name, gate]) => [
        code(name),
        gate.stage.toLowerCase(),
        code(String(gate.default)),
        gateStatus[gate.status],
      ]),
    ),
    "### Flags of older etcd versions",
    "These flags of etcd 3.4 to 3.6 are accepted with a warning. Where one has a successor, its " +
      "variable and its configuration key are translated too.",
    table(
      ["flag", "successor"],
      legacyFlags.map((flag) => [code(`--${flag.name}`), successorCell(flag)]),
    ),
    `These older ones are accepted and ignored: ${code(...inSection("Legacy").map(({ name }) => `--${name}`))}.`,
  ];
}

function serverRow(flag: Flag): string[] {
  // ETCD_VERSION is often set for other purposes, so the server does not read it.
  const hasVariable = !flag.fileOnly && flag.name !== "version";
  const isDeprecated = flag.deprecated !== undefined;
  return [
    flag.fileOnly ? "" : code(`--${flag.name}`),
    code(flag.default),
    hasVariable ? code(...environmentNames(flag)) : "",
    code(flag.yaml ?? ""),
    prose(flagHelp(flag)) + (isDeprecated ? " Deprecated in etcd." : ""),
  ];
}

function successorCell({ successor }: LegacyFlag): string {
  if (successor.kind === "flag") return code(`--${successor.name}`);
  if (successor.kind === "gate") return `the feature gate ${code(successor.name)}`;
  if (successor.kind === "debug") return code("--log-level debug");
  if (successor.refusal === undefined) return "none; ignored";
  return `none; refused unless it is empty or \`off\``;
}

function toolBlocks(tool: Tool<unknown>): string[] {
  const variables = tool.environmentPrefixes.map((prefix) => code(`${prefix}_DIAL_TIMEOUT`));
  const environment =
    variables.length === 0
      ? ""
      : ` Each can also be set in the environment: \`--dial-timeout\` as ${variables.join(" or ")}.`;
  return [
    `## ${tool.name}`,
    `Every command takes these flags.${environment}`,
    ...toolTable(tool.globals),
    ...commandsOf(tool).flatMap(({ name, usage, verb }) => [
      `### ${tool.name} ${name}`,
      code(`${tool.name} ${usage}`),
      prose(verb.summary).replace(/\.?$/, ".") +
        (verb.aliases === undefined ? "" : ` Alias: ${code(...verb.aliases)}.`),
      ...toolTable(verb.flags),
    ]),
  ];
}

interface Command {
  /** With its group: "member add". */
  readonly name: string;
  readonly usage: string;
  readonly verb: Verb<unknown>;
}

/** Sorted by code units, because the order of a locale differs between machines. */
function commandsOf(tool: Tool<unknown>): Command[] {
  return tool.entries
    .flatMap((entry) => {
      const [group, verbs] = isGroup(entry) ? [`${entry.name} `, entry.verbs] : ["", [entry]];
      return verbs.map((verb) => ({ name: group + verb.name, usage: group + verb.usage, verb }));
    })
    .sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** No block for a command without flags. */
function toolTable(named: Flags): string[] {
  const rows = Object.entries(named)
    .filter(([, flag]) => !flag.isHidden)
    .map(([name, flag]) => [
      code(flag.shorthand === undefined ? "" : `-${flag.shorthand}`, `--${name}`),
      flag.type,
      code(defaultOf(flag)),
      prose(flag.usage),
    ]);
  return rows.length === 0 ? [] : [table(["flag", "type", "default", "meaning"], rows)];
}

function defaultOf({ type, initial }: ToolFlag<FlagValue>): string {
  return type === "duration" ? goDuration(Number(initial)) : String(initial);
}
