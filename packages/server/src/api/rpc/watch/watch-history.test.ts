import { apiError } from "@kvorum/api";
import { createPrng, SimulatedClock } from "@kvorum/base";
import { afterEach, expect, it, vi } from "vitest";
import { openContent } from "../../../testing/open-content.ts";
import { begin, serve, stopServing, WATCH } from "../../gateway/testing/served-gateway.ts";
import type { Identities } from "../call/identities.ts";
import { WatchService } from "./watch.ts";
import type { WatchHistory } from "./watch-history.ts";

afterEach(stopServing);

const HEADER = "grpc-metadata-kvorum-history";

/** Serves a member with this history, and asks it for one watch through the JSON gateway. */
async function watch(history: WatchHistory, seen?: string) {
  const clock = new SimulatedClock();
  const { watchHub: hub, auth } = await openContent(clock);
  const [, method] = new WatchService({
    hub,
    history,
    auth,
    identities: { areNeeded: false, follow() {} } as unknown as Identities,
    reads: { wait() {} },
    clock,
    prng: createPrng(1),
    fragmentBytes: 1_000,
    progressIntervalMs: 1_000,
  }).methods()[0]!;
  if (method.kind !== "stream") throw new Error("Watch is a stream");
  await serve({
    [WATCH]: {
      stream: (call) => {
        method.open(call);
        call.onHalfClose = () => call.end();
      },
    },
  });
  const { sent, response } = begin("/v3/watch", seen === undefined ? {} : { [HEADER]: seen });
  sent.end('{"create_request":{"key":"YQ=="}}');
  return response;
}

const historyThat = (contradiction: WatchHistory["contradiction"]) => ({
  token: vi.fn(() => "dG9rZW4="),
  contradiction: vi.fn(contradiction),
});

it("a stream without the metadata gets no check and no token", async () => {
  const history = historyThat(async () => "it differs");
  const { headers, body } = await watch(history);
  expect([headers[HEADER], body]).toEqual([undefined, expect.stringContaining('"created":true')]);
  expect(history.token).not.toHaveBeenCalled();
});

it("a client that has seen nothing gets a token without a check", async () => {
  const history = historyThat(async () => "it differs");
  const { headers, body } = await watch(history, "0:0:");
  expect([headers[HEADER], body]).toEqual(["dG9rZW4=", expect.stringContaining('"created":true')]);
});

it("the token is that of the member after it has caught up", async () => {
  const history = historyThat(async () => {
    await new Promise(setImmediate);
    history.token.mockReturnValue("bGF0ZXI=");
    return undefined;
  });
  const { headers, body } = await watch(history, "3:17:b2xk+/==");
  expect(history.contradiction.mock.calls).toEqual([
    [{ token: "b2xk+/==", term: 3, revision: 17 }],
  ]);
  expect([headers[HEADER], body]).toEqual(["bGF0ZXI=", expect.stringContaining('"created":true')]);
});

it("another history refuses the stream before any of its requests", async () => {
  const history = historyThat(async () => {
    await new Promise(setImmediate);
    return "it differs";
  });
  const { body } = await watch(history, "3:17:");
  const message = "etcdserver: the cluster's history has changed: it differs";
  expect(JSON.parse(body)).toMatchObject({ error: { code: 9, message } });
});

it("a member that can't tell is unavailable", async () => {
  const { body } = await watch(
    historyThat(() => Promise.reject(apiError("noLeader"))),
    "3:17:",
  );
  expect(JSON.parse(body)).toMatchObject({ error: { code: 14 } });
});

it.each(["3", "3:x:", "-1:2:", "3:99999999999999999999:"])("%s is malformed", async (seen) => {
  const { body } = await watch(
    historyThat(async () => undefined),
    seen,
  );
  expect(JSON.parse(body)).toMatchObject({ error: { code: 3 } });
});
