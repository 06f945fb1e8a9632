import { badArguments } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import { ctlVerb } from "./context.ts";

const DESCRIPTION = `Serves the web console to a browser on this machine

The console shows keys and their history, watches, members, users and roles. It works with any
cluster that the global flags name, whether Kvorum or etcd 3.4 and later. Its requests go through
this process, so certificates and passwords never reach the browser.

The printed URL works only once; after it is used, a new one is printed. Ctrl-C stops the
console. From another machine: ssh -L 8080:127.0.0.1:8080 HOST kvorumctl ui --port 8080`;

export const ui = ctlVerb({
  name: "ui",
  usage: "ui",
  summary: "Serves the web console",
  description: DESCRIPTION,
  flags: {
    port: flag.uint("port to listen on at 127.0.0.1 (0 picks a free one)"),
    "no-browser": flag.bool("print the URL without opening a browser"),
  },
  async run(context, { args, flags }) {
    if (args.length > 0) throw badArguments("ui takes no arguments");
    if (flags.port > 65_535) throw badArguments(`--port ${flags.port} is above 65535`);
    // Much of the server's code, which no other verb needs.
    const { serveConsole } = await import("../ui/serve-console.ts");
    // Wrong credentials are told here, and not by a console that does not work.
    await context.client();
    const client = await context.clientOptions();
    await serveConsole({
      io: context.io,
      client,
      port: flags.port,
      opensBrowser: !flags["no-browser"],
    });
  },
});
