import { expect, onTestFinished, test, vi } from "vitest";
import { withoutPreloads } from "./host-flags.ts";

test.each([
  ["--import a.mjs -r b.cjs --loader=c.mjs --experimental-loader d.mjs --title=x", []],
  ["--import a.mjs --preserve-symlinks -C dev", ["--preserve-symlinks", "--conditions=dev"]],
  [
    '--permission --allow-fs-read="/a \\"b" --allow-worker',
    ["--permission", '--allow-fs-read=/a "b', "--allow-worker"],
  ],
  [
    "--allow-natives-syntax --allow_unsafe_function_constructor --allow_addons --no-warnings",
    ["--allow-addons", "--no-warnings"],
  ],
  [
    "--preserve-symlinks-main --no-addons --no-deprecation --cpu-prof --heap-prof",
    ["--preserve-symlinks-main", "--no-addons", "--no-deprecation", "--cpu-prof", "--heap-prof"],
  ],
  ['--require "/my app/.pnp.cjs" --require agent.cjs', ["--require=/my app/.pnp.cjs"]],
])("of %s, a thread gets %j", (nodeOptions, kept) => {
  const { execArgv } = process;
  process.execArgv = [];
  vi.stubEnv("NODE_OPTIONS", nodeOptions);
  onTestFinished(() => {
    process.execArgv = execArgv;
    vi.unstubAllEnvs();
  });
  const start = withoutPreloads();
  expect([start.execArgv, start.env?.NODE_OPTIONS]).toEqual([kept, undefined]);
});
