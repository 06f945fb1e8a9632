import { credentials } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { startKvorum } from "../support/processes.ts";
import { auth, Rpc } from "../support/rpc.ts";
import { enterConsole } from "../support/served-console.ts";
import { serveConsole } from "../ui/support.ts";

/** Tokens end this long after their last use, by the flag below. */
const TOKEN_TTL_MS = 1_000;

test("kvorumctl ui watches in the name of its user, however long nobody asked", async () => {
  const node = await startKvorum("memory", { args: ["--auth-token-ttl=1"] });
  onTestFinished(() => node.stop());
  const rpc = new Rpc(node.endpoint, credentials.createInsecure());
  await rpc.call(auth.userAdd, {
    name: "root",
    password: "pw",
    options: undefined,
    hashedPassword: "",
  });
  await rpc.call(auth.userGrantRole, { user: "root", role: "root" });
  await rpc.call(auth.authEnable, {});
  rpc.close();
  const served = await serveConsole(node.endpoint, "--user", "root:pw");
  onTestFinished(async () => {
    await served.stop();
  });
  const { url, cookie } = await enterConsole(served.address());
  const ask = (path: string, body: unknown) =>
    fetch(`${url}v3/${path}`, { method: "POST", headers: { cookie }, body: JSON.stringify(body) });
  expect((await ask("kv/range", { key: "YQ==" })).status).toBe(200);
  await new Promise((resolve) => setTimeout(resolve, 1.5 * TOKEN_TTL_MS));
  const watch = await ask("watch", { create_request: { key: "YQ==" } });
  const { value } = await watch.body!.getReader().read();
  const first = JSON.parse(Buffer.from(value!).toString());
  expect(first).toMatchObject({ result: { created: true } });
  expect(first.result.canceled).toBeUndefined();
});
