import { badArguments } from "../../cli/ctl-error.ts";
import type { Group } from "../../cli/verb.ts";
import { type CtlContext, ctlVerb } from "../context.ts";

type Action = "validate" | "enable" | "cancel";

const validate = ctlVerb({
  name: "validate",
  usage: "validate <TARGET_VERSION>",
  summary: "Validate downgrade capability before starting downgrade",
  flags: {},
  run: (context, { args }) => ask(context, "validate", targetVersion(args)),
});

const enable = ctlVerb({
  name: "enable",
  usage: "enable <TARGET_VERSION>",
  summary: "Start a downgrade action to cluster",
  flags: {},
  run: (context, { args }) => ask(context, "enable", targetVersion(args)),
});

const cancel = ctlVerb({
  name: "cancel",
  usage: "cancel",
  summary: "Cancel the ongoing downgrade action to cluster",
  flags: {},
  argsUsed: 0,
  run: (context) => ask(context, "cancel", ""),
});

export const downgrade: Group<CtlContext> = {
  name: "downgrade",
  summary: "Downgrade related commands",
  verbs: [validate, enable, cancel],
};

function targetVersion([version, ...more]: readonly string[]): string {
  if (version === undefined) throw badArguments("TARGET_VERSION not provided");
  if (more.length > 0) throw badArguments("too many arguments");
  if (version === "") throw badArguments("target version not provided");
  return version;
}

async function ask(context: CtlContext, action: Action, version: string): Promise<void> {
  const { maintenance } = await context.client();
  const { timeoutMs } = context;
  const response = await maintenance.downgrade(action, version, { timeoutMs });
  context.display.show("downgrade", { action, response });
}
