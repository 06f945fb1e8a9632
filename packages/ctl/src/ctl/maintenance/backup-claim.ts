import { hexId } from "@kvorum/base";
import { goJson } from "../../output/go-json.ts";
import { ctlVerb } from "../context.ts";
import { escaped, Report } from "../diagnostics/report.ts";

export const backupClaim = ctlVerb({
  name: "claim",
  usage: "claim",
  summary: "Makes this cluster the owner of its backup archive",
  description:
    "Makes this cluster the owner of its backup archive. A restore at a start then takes this\n" +
    "cluster's state, and ignores what other clusters have backed up so far. If a restore has\n" +
    "fenced this cluster, it serves again.",
  flags: {},
  argsUsed: 0,
  async run(context) {
    const report = new Report(context);
    const { diagnostics } = await context.client();
    const { header, url, formerOwner } = await diagnostics.claimBackup({
      timeoutMs: context.timeoutMs,
    });
    if (report.isJson)
      return report.line(goJson({ header: report.header(header), url, former_owner: formerOwner }));
    report.line(escaped(`Cluster ${hexId(header.clusterId)} owns the backup at ${url}.`));
    if (formerOwner === "") return;
    report.line(escaped(`The former owner is ${formerOwner}. Stop it, if it still runs.`));
  },
});
