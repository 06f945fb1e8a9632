import { expect, onTestFinished, test } from "vitest";
import { startEmbedded } from "../../embed.ts";

test("the warning of a slow apply names the request, without its values", async () => {
  const lines: Record<string, unknown>[] = [];
  const server = await startEmbedded({
    backend: "memory",
    flags: { "warning-apply-duration": "1ns" },
    onLogLine: (line) => lines.push(JSON.parse(line)),
  });
  onTestFinished(() => server.stop());
  const post = async (path: string, body: object) => {
    const init = { method: "POST", body: JSON.stringify(body) };
    expect((await fetch(`http://${server.endpoints[0]}/v3/${path}`, init)).status).toBe(200);
  };
  const put = { key: btoa("k"), value: btoa("secret"), lease: 4660 };
  await post("lease/grant", { ID: 4660, TTL: 600 });
  await post("kv/put", put);
  await post("kv/txn", { success: [{ request_put: put }] });
  await post("lease/revoke", { ID: 4660 });
  await post("kv/deleterange", { key: btoa("a"), range_end: btoa("z") });
  await post("kv/compaction", { revision: 2 });
  await post("auth/role/add", { name: "reader" });

  const slow = () => lines.filter(({ msg }) => msg === "apply request took too long");
  await expect
    .poll(() => slow().filter(({ request }) => !String(request).startsWith("cluster_")))
    .toMatchObject([
      { request: "lease_grant:<ttl:600-second id:0000000000001234>" },
      { request: 'put:<key:"k" value_size:6 lease:4660>' },
      { request: expect.stringContaining('success:<request_put:<key:"k" value_size:6') },
      { request: "lease_revoke:<id:0000000000001234>", response: "deleted:1" },
      { request: 'delete_range:<key:"a" range_end:"z">', response: "deleted:0" },
      { request: "compaction:<revision:2>" },
      { request: "auth_role_add:<>" },
    ]);
  expect(JSON.stringify(slow())).not.toContain("secret");
});
