import { versionText } from "../cli/version.js";
import { offlineVerb } from "./context.js";

export const version = offlineVerb({
  name: "version",
  usage: "version",
  summary: "Prints the version of kvorumctl",
  flags: {},
  async run({ io }) {
    io.stdout.write(versionText("etcdctl", "kvorumctl"));
  },
});
