import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { firstAborted } from "../first-aborted.ts";
import { readHeld } from "../read-held.ts";
import { whileHeld } from "./while-held.ts";

export const elect = ctlVerb({
  name: "elect",
  usage: "elect <election-name> [proposal]",
  summary: "Observes and participates in leader election",
  flags: { listen: flag.bool("observation mode", false, { shorthand: "l" }) },
  async run(context, { args, flags }) {
    const [name, proposal] = args;
    if (name === undefined || args.length > 2) {
      throw badArguments(
        "elect takes one election name argument and an optional proposal argument",
      );
    }
    if (proposal === undefined && !flags.listen) {
      throw badArguments("no proposal argument but -l not set");
    }
    if (proposal !== undefined && flags.listen) {
      throw badArguments("proposal given but -l is set");
    }
    if (proposal === undefined) await observe(context, name);
    else await campaign(context, { name, proposal });
  },
});

/** Prints each leader until the command is interrupted. */
async function observe(context: CtlContext, name: string): Promise<void> {
  const signal = context.io.interrupted;
  const client = await context.client();
  for await (const { header, kv } of client.election(name).observe({ signal })) {
    context.display.show("get", { header, kvs: [kv], more: false, count: 0 });
  }
}

/** Leads until the command is interrupted. */
async function campaign(
  context: CtlContext,
  { name, proposal }: { readonly name: string; readonly proposal: string },
): Promise<void> {
  const { interrupted } = context.io;
  const client = await context.client();
  const leadership = await client.election(name).campaign(proposal, { signal: interrupted });
  await whileHeld(client, leadership, async (lost) => {
    context.display.show("get", await readHeld(client, leadership, interrupted));
    const first = await firstAborted(lost, interrupted);
    if (first === lost) throw new CtlError("error", "elect: session expired");
  });
  await leadership.resign();
}
