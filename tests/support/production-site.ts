// The commands of docs/operations/production.md, with three folders as the hosts.

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseEnv } from "node:util";
import {
  reservePort,
  runProgram,
  scratchDirectory,
  startProcess,
  type TestProcess,
} from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { whyNoCertificates } from "./cluster-certificates.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

export const HOSTS = ["a", "b", "c"];

/** These need root. A member's start is left to `start`. */
const WITHOUT_ROOT = 'sudo() { case $1 in useradd|chown|systemctl) ;; *) "$@";; esac; }';

/** The page's commands are not repeated, so they must meet no election on a busy machine. */
const STEADY_LEADER = "election-timeout: 5000\n";

/** Why this machine can't run the page's commands; undefined if it can. */
export function whyNoSite(): string | undefined {
  return process.platform === "linux" ? whyNoCertificates() : "only Linux has 127.0.0.2";
}

/** The page's blocks of code. */
function readPage() {
  const page = readFileSync(join(root, "docs/operations/production.md"), "utf8");
  const blocks = [...page.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, code]) => code!);
  expect(blocks).toHaveLength(7);
  const [settings = "", member = "", users = "", prometheus = "", lostDisks = ""] = blocks;
  const [apiServerUser = "", apiServerFlags = ""] = blocks.slice(5);
  return { settings, member, users, prometheus, lostDisks, apiServerUser, apiServerFlags };
}

/** Runs the page's commands in a scratch directory, on loopback addresses and free ports. */
export class Site {
  readonly page = readPage();
  readonly directory = scratchDirectory("production");
  readonly #ports: ReadonlyMap<string, number>;

  constructor(ports: ReadonlyMap<string, number>) {
    this.#ports = ports;
  }

  /**
   * Follows the page up to the members' start.
   * @param engines the members' engines, if they are not to have the default
   */
  static async install(engines: readonly string[] = []): Promise<Site> {
    const ports = new Map<string, number>();
    for (const port of ["2379", "2380", "2381"]) ports.set(port, await reservePort());
    const site = new Site(ports);
    await site.#makeArchive();
    await site.bash(site.localize(site.page.settings));
    for (const [i, host] of HOSTS.entries()) await site.#installMember(host, engines[i]);
    return site;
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
    return (await runProgram("bash", ["-ec", `${WITHOUT_ROOT}\n${script}`], { cwd, env })).stdout;
  }

  /** Runs commands in the operator's own shell, which has the hosts' addresses. */
  shell(commands: string): Promise<string> {
    return this.bash(this.localize(`${this.page.settings.split("\n")[0]}\n${commands}`), "cluster");
  }

  /** Runs `kvorumctl` with a user's certificate. */
  ctl(user: string, words: string): Promise<string> {
    return this.shell(`./kvorumctl --endpoints https://$A:2379 --cacert ${user}/ca.pem \\
      --cert ${user}/cert.pem --key ${user}/key.pem ${words}`);
  }

  /** An archive with the release's layout, whose commands are this checkout's. */
  async #makeArchive(): Promise<void> {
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
  async #installMember(host: string, engine: string | undefined): Promise<void> {
    await this.bash(`
      mkdir -p ${host}/{opt,etc/default,etc/systemd/system,var/lib/kvorum}
      cp kvorum-1.tar.gz ${host}; cp -r cluster/${host} ${host}/member`);
    await this.bash(this.localize(this.page.member, host), host);
    const config = join(this.directory, host, "etc/kvorum/kvorum.yaml");
    const added = STEADY_LEADER + (engine === undefined ? "" : `backend: ${engine}\n`);
    writeFileSync(config, this.localize(readFileSync(config, "utf8"), host) + added);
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
