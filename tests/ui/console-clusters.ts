import type { Page } from "playwright-core";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import { findEtcd, startEtcd } from "../support/processes.ts";
import { Relay } from "./relay.ts";
import { serveConsole } from "./support.ts";

/** A cluster that the console is opened for. */
export interface ConsoleCluster {
  /** Opens the console where `fragment` says: "/keys". */
  open(page: Page, fragment: string): Promise<void>;
  readonly engines: readonly string[];
  /** What the console's requests go through. */
  readonly relay: Relay;
  stop(): Promise<void>;
  /** A call of the API in JSON, as any other client makes it. */
  call<Result = object>(path: string, request: object, token?: string): Promise<Result>;
}

/** Passwords are hashed as quickly as can be. */
const args = ["--bcrypt-cost", "4"];

/** One member on each engine, the first of which serves the console. */
export async function startEngines(
  engines = ["lmdb", "leveldb", "sqlite"],
): Promise<ConsoleCluster> {
  const cluster = await TestCluster.start({
    programs: engines.map(kvorumOn),
    args: [...args, STEADY_LEADER],
  });
  await cluster.leader();
  const url = cluster.at(0).clientUrl;
  const relay = await Relay.before(url);
  return {
    engines,
    relay,
    call: callOf(url),
    async stop() {
      relay.stop();
      await cluster.stop("SIGKILL");
    },
    async open(page, fragment) {
      await page.goto(`http://${relay.endpoint}/ui/#${fragment}`);
    },
  };
}

/** A real etcd, whose console comes from `kvorumctl ui`. */
export async function startRealEtcd(): Promise<ConsoleCluster> {
  const etcd = await startEtcd(findEtcd()!, { args });
  const relay = await Relay.before(etcd.endpoint);
  const served = await serveConsole(relay.endpoint);
  return {
    engines: ["bbolt"],
    relay,
    call: callOf(`http://${etcd.endpoint}`),
    async stop() {
      relay.stop();
      await served.stop();
      await etcd.stop();
    },
    async open(page, fragment) {
      // As at a member, a tab that shows the console already is not loaded anew.
      if (!page.url().startsWith(`${served.address().split("#")[0]}ui/`)) {
        await page.goto(served.address());
        await page.waitForURL(/\/ui\//);
      }
      await page.evaluate(`location.hash = ${JSON.stringify(fragment)}`);
    },
  };
}

export function callOf(url: string): ConsoleCluster["call"] {
  return async <Result>(path: string, request: object, token?: string) => {
    const body = JSON.stringify(request);
    const headers: Record<string, string> = token === undefined ? {} : { Authorization: token };
    const response = await fetch(`${url}/v3/${path}`, { method: "POST", body, headers });
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as Result;
  };
}

export const base64 = (text: string): string => Buffer.from(text).toString("base64");

export async function put({ call }: ConsoleCluster, key: string, value: string): Promise<void> {
  await call("kv/put", { key: base64(key), value: base64(value) });
}

export async function textAt({ call }: ConsoleCluster, key: string): Promise<string | undefined> {
  const request = { key: base64(key) };
  const { kvs } = await call<{ kvs?: { value: string }[] }>("kv/range", request);
  const value = kvs?.[0]?.value;
  return value === undefined ? undefined : Buffer.from(value, "base64").toString();
}
