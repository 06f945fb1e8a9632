import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { reservePort, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { parse, stringify } from "yaml";
import { eventually } from "./cluster.ts";
import { findOnPath } from "./processes.ts";

const packaged = (name: string) =>
  fileURLToPath(new URL(`../../packaging/${name}`, import.meta.url));

export const RULES_FILE = packaged("prometheus-rules.yaml");

export function whyNoPrometheus(): string | undefined {
  const missing = ["prometheus", "promtool"].find((name) => findOnPath(name) === undefined);
  return missing && `no ${missing} on PATH`;
}

export interface Query {
  readonly name: string;
  readonly expr: string;
}

export function alertQueries(): Query[] {
  const groups: { rules: { alert?: string; expr: string }[] }[] = parse(
    readFileSync(RULES_FILE, "utf8"),
  ).groups;
  return groups.flatMap(({ rules }) =>
    rules.flatMap(({ alert, expr }) => (alert ? { name: alert, expr } : [])),
  );
}

/** With Grafana's variables in them. */
export function dashboardQueries(): Query[] {
  const panels: { title: string; targets?: { expr: string }[] }[] = JSON.parse(
    readFileSync(packaged("grafana-dashboard.json"), "utf8"),
  ).panels;
  return panels.flatMap(({ title, targets = [] }) =>
    targets.map(({ expr }) => ({ name: title, expr })),
  );
}

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

/** A real Prometheus on loopback, which evaluates the packaged rules. */
export interface Prometheus {
  /** @throws Error with Prometheus' message */
  query(expr: string): Promise<Series[]>;
  stop(): Promise<void>;
}

export async function startPrometheus(job: object): Promise<Prometheus> {
  const directory = scratchDirectory("prometheus");
  const config = {
    global: { scrape_interval: "2s", evaluation_interval: "1s" },
    rule_files: [RULES_FILE],
    scrape_configs: [job],
  };
  writeFileSync(join(directory, "config.yaml"), stringify(config));
  const address = `127.0.0.1:${await reservePort()}`;
  const args = [
    ...["--config.file=config.yaml", "--storage.tsdb.path=data"],
    `--web.listen-address=${address}`,
  ];
  const child = spawnProgram("prometheus", args, {
    cwd: directory,
    stdio: ["ignore", "ignore", "pipe"],
  });
  const [log, exited] = [text(child.stderr), once(child, "exit")];
  const query = async (expr: string) => {
    const body = new URLSearchParams({ query: expr });
    const response = await fetch(`http://${address}/api/v1/query`, { method: "POST", body });
    const content = await response.text();
    if (!response.ok) throw new Error(`${expr}: ${content}`);
    return JSON.parse(content).data.result;
  };
  const stop = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  try {
    await eventually("a ready Prometheus", 60_000, () => query("up"));
  } catch (cause) {
    await stop();
    throw new Error(`Prometheus did not start:\n${await log}`, { cause });
  }
  return { query, stop };
}
