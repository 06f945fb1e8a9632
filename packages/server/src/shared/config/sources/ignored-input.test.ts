import { expect, test } from "vitest";
import { parseConfig } from "../parse-config.ts";

interface Given {
  readonly flags?: string;
  readonly env?: Record<string, string>;
  readonly file?: string;
}

function parse({ flags, env = {}, file }: Given) {
  const argv = file === undefined ? (flags?.split(" ") ?? []) : ["--config-file=f"];
  const result = parseConfig({ argv, env, readFile: () => Buffer.from(file!) });
  if (result.kind !== "run") throw new Error(JSON.stringify(result));
  const warnings = result.notices.filter(({ isAboutInput }) => isAboutInput);
  return { config: result.config, fields: warnings.map(({ fields }) => fields) };
}

test.each<[Given, object[]]>([
  [
    { env: { KVORUM_BACKEND: "memory", ETCD_BACKEND: "sqlite" } },
    [{ "environment-variable": "ETCD_BACKEND", "used-instead": "KVORUM_BACKEND" }],
  ],
  [{ file: "corrupt-check-time: 60" }, [{ key: "corrupt-check-time", value: 60 }]],
  [{ file: "name: a\nname: b" }, [{ key: "name" }]],
  [{}, []],
])("%j is taken, with these warnings: %j", (given, fields) => {
  expect(parse(given).fields).toMatchObject(fields);
});

test("progress notifications are at least 100 ms apart, as in etcd", () => {
  const { config, fields } = parse({ flags: "--watch-progress-notify-interval=5ms" });
  expect(config.limits.watchProgressIntervalMs).toBe(100);
  expect(fields).toEqual([{ "min-watch-progress-notify-interval": "100ms" }]);
});

test.each([{ flags: "--cors= --host-whitelist=" }, { file: 'cors: ""\nhost-whitelist: ""' }])(
  "an empty list lets no other site in: %j",
  (given) => {
    const { http } = parse(given).config;
    expect(http).toMatchObject({ corsOrigins: undefined, hostWhitelist: undefined });
  },
);
