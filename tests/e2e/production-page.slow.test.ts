// The commands of docs/operations/production.md, with three folders as the hosts.

import { execFile } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { parseEnv, promisify } from "node:util";
import {
  reservePort,
  scratchDirectory,
  startProcess,
  type TestProcess,
} from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { parse } from "yaml";
import { whyNoCertificates } from "../support/cluster-certificates.ts";
import { testUnless } from "../support/skip.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const run = promisify(execFile);

const HOSTS = ["a", "b", "c"];

/** These need root. A member's start is left to `start`. */
const WITHOUT_ROOT = 'sudo() { case $1 in useradd|chown|systemctl) ;; *) "$@";; esac; }';

/** The page's commands are not repeated, so they must meet no election on a busy machine. */
const STEADY_LEADER = "election-timeout: 5000\n";

/** Runs the page's commands in a scratch directory, on loopback addresses and free ports. */
class Site {
  readonly directory = scratchDirectory("production");
  readonly #ports: ReadonlyMap<string, number>;

  constructor(ports: ReadonlyMap<string, number>) {
    this.#ports = ports;
  }

  /** Moves a text's addresses and ports, and its paths into the folder of `host`. */
  localize(text: string, host = ""): string {
    return (
      text
        .replaceAll("10.0.0.", "127.0.0.")
        .replace(/:(2379|2380|2381)\b/g, (_, port) => `:${this.#ports.get(port)}`)
        // Members check a caller's address, and on one machine all calls come from this one.
        .replace("subjectAltName=", "$&IP:127.0.0.1,")
        .replaceAll("%S", "/var/lib")
        .replace(/\/(etc|opt|var|mnt)\//g, (path) =>
          join(this.directory, path === "/mnt/" ? "" : host, path),
        )
    );
  }

  async bash(script: string, folder = ""): Promise<string> {
    const cwd = join(this.directory, folder);
    const env = { ...process.env, ETCDCTL_COMMAND_TIMEOUT: "60s" };
    return (await run("bash", ["-ec", `${WITHOUT_ROOT}\n${script}`], { cwd, env })).stdout;
  }

  /** An archive with the release's layout, whose commands are this checkout's. */
  async makeArchive(): Promise<void> {
    const folder = join(this.directory, "release");
    mkdirSync(join(folder, "packaging"), { recursive: true });
    cpSync(join(root, "packaging/kvorum.yaml"), join(folder, "packaging/kvorum.yaml"));
    cpSync(join(root, "packaging/kvorum.service"), join(folder, "kvorum.service"));
    symlinkSync(join(root, "packages/server/bin/kvorum.js"), join(folder, "kvorum"));
    for (const tool of ["kvorumctl", "kvorumutl"]) {
      symlinkSync(join(root, `packages/ctl/bin/${tool}.js`), join(folder, tool));
    }
    await this.bash("tar czf kvorum-1.tar.gz release; mkdir -p mnt/backup");
  }

  /** Installs the member by the page's commands. */
  async install(host: string, commands: string): Promise<void> {
    await this.bash(`
      mkdir -p ${host}/{opt,etc/default,etc/systemd/system,var/lib/kvorum}
      cp kvorum-1.tar.gz ${host}; cp -r cluster/${host} ${host}/member`);
    await this.bash(this.localize(commands, host), host);
    const config = join(this.directory, host, "etc/kvorum/kvorum.yaml");
    writeFileSync(config, this.localize(readFileSync(config, "utf8"), host) + STEADY_LEADER);
  }

  /** Starts the member as its unit says. */
  start(host: string): TestProcess {
    const unit = readFileSync(
      join(this.directory, host, "etc/systemd/system/kvorum.service"),
      "utf8",
    );
    const setting = (name: string) => this.localize(unit, host).match(`\n${name}=-?(.*)`)![1]!;
    const variables = `${setting("Environment")}\n${readFileSync(setting("EnvironmentFile"))}`;
    const member = startProcess(setting("ExecStart"), [], {
      ...process.env,
      ...parseEnv(variables),
    });
    onTestFinished(async ({ task }) => {
      if (task.result?.state === "fail") console.log(member.log());
      await member.stop("SIGKILL");
    });
    return member;
  }
}

const notLinux = process.platform === "linux" ? undefined : "only Linux has 127.0.0.2";

testUnless(notLinux ?? whyNoCertificates())(
  "the page's commands give a cluster with users, a backup, limits and metrics, which outlives its disks",
  async () => {
    const page = readFileSync(join(root, "docs/operations/production.md"), "utf8");
    const blocks = [...page.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, code]) => code!);
    expect(blocks).toHaveLength(5);
    const [settings = "", member = "", users = "", prometheus = "", lostDisks = ""] = blocks;
    const ports = new Map<string, number>();
    for (const port of ["2379", "2380", "2381"]) ports.set(port, await reservePort());
    const site = new Site(ports);
    await site.makeArchive();

    await site.bash(site.localize(settings));
    for (const host of HOSTS) await site.install(host, member);
    const members = HOSTS.map((host) => site.start(host));
    const shell = (commands: string) =>
      site.bash(site.localize(`${settings.split("\n")[0]}\n${commands}`), "cluster");
    expect(await shell(users)).toContain("Authentication Enabled");

    const ctl = (user: string, words: string) =>
      shell(`./kvorumctl --endpoints https://$A:2379 --cacert ${user}/ca.pem \\
        --cert ${user}/cert.pem --key ${user}/key.pem ${words}`);
    expect(await ctl("app", "put app/key value")).toBe("OK\n");
    await expect(ctl("app", "put other value")).rejects.toThrow("permission denied");
    // That put made revision 2.
    const verify =
      "./kvorumutl backup verify file:///mnt/backup --backup-key-file backup.key -w json";
    await expect
      .poll(async () => JSON.parse(await shell(verify)), { interval: 1_000 })
      .toMatchObject({ ranges: [{ lastRevision: 2 }] });

    const asPeer = async (user: string) => {
      const pem = (name: string) => readFileSync(join(site.directory, "cluster", user, name));
      const tls = { ca: pem("ca.pem"), cert: pem("cert.pem"), key: pem("key.pem"), agent: false };
      const request = get(site.localize("https://10.0.0.1:2380/members"), tls);
      return await json((await once(request, "response"))[0]);
    };
    expect(await asPeer("b")).toHaveLength(3);
    await expect(asPeer("app")).rejects.toThrow(/socket hang up|ECONNRESET/);

    const { targets } = parse(site.localize(prometheus)).scrape_configs[0].static_configs[0];
    expect(targets).toHaveLength(3);
    for (const target of targets) {
      const metrics = await (await fetch(`http://${target}/metrics`)).text();
      expect(metrics).toMatch(/^kvorum_limit\{.*leases/m);
    }

    for (const host of HOSTS) await site.bash(site.localize(lostDisks, host));
    await Promise.all(members.map(({ stop }) => stop("SIGKILL")));
    await site.bash("rm -r {a,b,c}/var/lib/kvorum/data");
    for (const host of HOSTS) site.start(host);
    await ctl("root", "check cluster --voters 3 --wait 3m");
    expect(await ctl("app", "get app/key --print-value-only")).toBe("value\n");
  },
  400_000,
);
