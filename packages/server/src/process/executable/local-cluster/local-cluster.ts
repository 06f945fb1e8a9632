import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { get } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { nodeClock, nodeFileSystem, SIGNAL_ECHO_MS } from "@kvorum/base/node";
import { readStoredEngine } from "../../../data-dir/stores/stored-engine.ts";
import { type ClusterSettings, isLogSet, readClusterSettings } from "./cluster-settings.ts";

const READY_WITHIN_MS = 60_000;
const POLL_MS = 100;
const COLOURS = [36, 33, 35, 32, 34];

interface Urls {
  readonly client: string;
  readonly peer: string;
}

interface LocalMember extends Urls {
  readonly name: string;
  readonly dataDir: string;
  readonly child: ChildProcess;
  readonly ended: Promise<void>;
  hasEnded: boolean;
}

/** `kvorum cluster`: runs the members of a cluster on this machine, until Ctrl-C. */
export async function runLocalCluster(args: readonly string[]): Promise<void> {
  const settings = readClusterSettings(args);
  await new LocalCluster(settings, await chooseUrls(settings)).run();
}

class LocalCluster {
  readonly #settings: ClusterSettings;
  readonly #members: readonly LocalMember[];
  /** The time by which all members must be healthy. */
  #readyByMs = nodeClock.nowMs() + READY_WITHIN_MS;
  #isServing = false;
  #isStopping = false;

  constructor(settings: ClusterSettings, urls: readonly Urls[]) {
    this.#settings = settings;
    this.#members = urls.map((_, i) => this.#start(urls, i));
  }

  async run(): Promise<void> {
    this.#listenForSignals();
    process.stdout.write("Starting the members. A new cluster takes about ten seconds to form.\n");
    while (!this.#isStopping && nodeClock.nowMs() < this.#readyByMs) {
      const healths = await Promise.all(
        this.#members.map(({ client }) => isOk(`${client}/health`)),
      );
      this.#isServing = healths.every(Boolean);
      if (this.#isServing) {
        process.stdout.write(await banner(this.#members, this.#settings));
        return;
      }
      await new Promise<void>((wake) => nodeClock.after(POLL_MS, wake));
    }
    if (this.#isStopping) return;
    process.stderr.write(`the cluster did not get healthy within ${READY_WITHIN_MS / 1000} s\n`);
    await this.#stop(1);
  }

  get #running(): LocalMember[] {
    return this.#members.filter(({ hasEnded }) => !hasEnded);
  }

  #start(urls: readonly Urls[], i: number): LocalMember {
    const name = `infra${i}`;
    const dataDir = join(this.#settings.dataDir, name);
    // V8's flags come from the launcher. A debugger's port can't be shared.
    const nodeArgs = process.execArgv.filter((arg) => !arg.startsWith("--inspect"));
    const args = ["--name", name, "--data-dir", dataDir, ...argsOf(this.#settings, urls, i)];
    const child = spawn(process.execPath, [...nodeArgs, process.argv[1]!, ...args], {
      stdio: ["ignore", "pipe", "pipe"],
      // A group of its own: a terminal's Ctrl-C reaches this process, which asks each member once.
      detached: true,
      env: { ...process.env, KVORUM_CONSOLE: "1" },
    });
    const hasColours = process.stdout.isTTY && process.env.NO_COLOR === undefined;
    const prefix = hasColours ? `\u001b[${COLOURS[i]}m${name} |\u001b[0m` : `${name} |`;
    createInterface(child.stdout).on("line", (line) => process.stdout.write(`${prefix} ${line}\n`));
    createInterface(child.stderr).on("line", (line) => {
      process.stderr.write(`${prefix} ${line}\n`);
      // A member that converts its store says so every few seconds, for as long as that takes.
      if (/^Convert(ing|ed)\b/.test(line)) this.#readyByMs = nodeClock.nowMs() + READY_WITHIN_MS;
    });
    const onEnded = (how: string): void => {
      member.hasEnded = true;
      process.stdout.write(`${prefix} ended ${how}\n`);
      // A cluster goes on without one member, but one that never served has a mistake to fix.
      const isOver = !this.#isServing || this.#running.length === 0;
      if (isOver && !this.#isStopping) void this.#stop(1);
    };
    const ended = once(child, "exit").then(
      ([code, signal]) => onEnded(`with ${signal ?? `status ${code}`}`),
      (error: Error) => onEnded(error.message),
    );
    const member = { ...urls[i]!, name, dataDir, child, ended, hasEnded: false };
    return member;
  }

  #listenForSignals(): void {
    const echoMs = process.env.npm_lifecycle_event ? SIGNAL_ECHO_MS : 0;
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
      let echoEndMs = 0;
      process.on(signal, () => {
        const isIgnored = signal === "SIGHUP" && process.env.KVORUM_NOHUP === "1";
        if (isIgnored || nodeClock.nowMs() < echoEndMs) return;
        echoEndMs = nodeClock.nowMs() + echoMs;
        void this.#stop(0);
      });
    }
    // The members must not be left behind when nobody reads the output any more.
    for (const stream of [process.stdout, process.stderr]) {
      stream.on("error", () => this.#isStopping || void this.#stop(0));
    }
  }

  /** Asks every member to stop; asked again, ends them at once. */
  async #stop(exitCode: number): Promise<void> {
    if (this.#isStopping) {
      for (const { child } of this.#running) child.kill("SIGKILL");
      return;
    }
    this.#isStopping = true;
    process.exitCode = exitCode;
    // One after the other, so that a leader still finds a member to hand over to.
    for (const { child, ended } of this.#running) {
      child.kill("SIGTERM");
      await ended;
    }
  }
}

function argsOf({ engines, memberArgs }: ClusterSettings, urls: readonly Urls[], i: number) {
  const { client, peer } = urls[i]!;
  const engine = engines[i];
  const quiet = ["--log-format", "console", "--log-level", "warn"];
  return [
    // Only if the user gave it: it would convert the member's data.
    ...(engine === undefined ? [] : ["--backend", engine]),
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ...["--join", urls.map((each) => each.peer).join(",")],
    ...(isLogSet(memberArgs, process.env) ? [] : quiet),
    ...memberArgs,
  ];
}

async function chooseUrls({ engines, basePort }: ClusterSettings): Promise<Urls[]> {
  const free = basePort === 0 ? await freePorts(2 * engines.length) : undefined;
  return engines.map((_, i) => {
    // The ports of etcd's own example: 2379, 22379, 32379, …
    const usual = i === 0 ? 2379 : 12_379 + 10_000 * i;
    const first = basePort === undefined ? usual : basePort + 2 * i;
    const url = (at: number) => `http://127.0.0.1:${free?.[2 * i + at] ?? first + at}`;
    return { client: url(0), peer: url(1) };
  });
}

/** Holds each port until all are chosen, so that all differ. */
async function freePorts(count: number): Promise<number[]> {
  const held = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(held.map((server) => once(server, "listening")));
  const ports = held.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(held.map((server) => once(server.close(), "close")));
  return ports;
}

function isOk(url: string): Promise<boolean> {
  return new Promise((done) => {
    // Node's common agent may go through a proxy.
    const request = get(url, { timeout: 1_000, agent: false }, (response) => {
      done(response.resume().statusCode === 200);
    });
    request.once("error", () => done(false));
    request.once("timeout", () => request.destroy());
  });
}

async function banner(members: readonly LocalMember[], settings: ClusterSettings): Promise<string> {
  const rows = members.map(async ({ name, client, dataDir }, i) => {
    const engine = settings.engines[i] ?? (await readStoredEngine(nodeFileSystem, dataDir))?.engine;
    return `  ${name}     ${client}  on ${engine}`;
  });
  const endpoints = members.map(({ client }) => client.slice("http://".length)).join(",");
  // Flags for all members may turn the web console off.
  const consoleUrl = `${members[0]!.client}/ui/`;
  return [
    "",
    `  A Kvorum cluster of ${members.length} serves etcd's v3 API`,
    ...(await Promise.all(rows)),
    `  data       ${settings.dataDir}`,
    ...((await isOk(consoleUrl)) ? [`  console    ${consoleUrl}`] : []),
    `  try        npx kvorumctl --endpoints ${endpoints} put hello world`,
    `             npx kvorumctl --endpoints ${endpoints} endpoint status -w table`,
    "  stop       Ctrl-C",
    "",
    "",
  ].join("\n");
}
