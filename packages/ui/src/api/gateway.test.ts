import { SimulatedClock } from "@kvorum/base";
import { SeenHistory } from "@kvorum/base/keyspace";
import { afterEach, expect, test, vi } from "vitest";
import { failureText } from "./advice.ts";
import { callErrorOf } from "./call-error.ts";
import { Gateway, TIMEOUT_MS } from "./gateway.ts";
import { Session } from "./session.ts";
import { UserActivity } from "./user-activity.ts";

interface FakeResponse {
  readonly status?: number;
  readonly body: object;
}

/**
 * The console in a tab that has signed in before, and a cluster that gives these responses in turn.
 */
function consoleWith(...responses: readonly FakeResponse[]) {
  const kept = new Map([
    ["kvorum-token", "old.1"],
    ["kvorum-user", "ana"],
  ]);
  const session = new Session({
    getItem: (name) => kept.get(name) ?? null,
    setItem: (name, value) => void kept.set(name, value),
    removeItem: (name) => void kept.delete(name),
  });
  const sent: (string | undefined)[] = [];
  vi.stubGlobal("fetch", async (_path: string, init: { headers: Record<string, string> }) => {
    const { status = 200, body } = responses[sent.push(init.headers.Authorization) - 1]!;
    return new Response(JSON.stringify(body), { status });
  });
  const clock = new SimulatedClock();
  const activity = new UserActivity(clock);
  return { session, gateway: new Gateway(session, activity, clock), sent, clock, activity };
}

afterEach(() => {
  vi.unstubAllGlobals();
});

const expired = { status: 401, body: { code: 16, message: "etcdserver: invalid auth token" } };

test("a call that needs a user is made again once that user has signed in again", async () => {
  const { session, gateway, sent } = consoleWith(
    expired,
    { body: { token: "new" } },
    { body: { n: 1 } },
  );
  const response = gateway.call("kv/range", {});
  await vi.waitFor(() => expect(session.isAsking.value).toBe(true));
  // Etcd 3.4 would refuse even this with the old token.
  session.signedIn("ana", await gateway.authenticate("ana", "secret"));
  expect(await response).toEqual({ n: 1 });
  expect(sent).toEqual(["old.1", undefined, "new"]);
});

test("a call fails when nobody wants to sign in", async () => {
  const { session, gateway } = consoleWith(expired);
  const response = gateway.call("kv/range", {});
  await vi.waitFor(() => expect(session.isAsking.value).toBe(true));
  session.giveUp();
  await expect(response).rejects.toMatchObject({ code: 16 });
});

test("a call is not made again in the name of another user", async () => {
  const { session, gateway, sent } = consoleWith(expired);
  const response = gateway.call("kv/put", {});
  await vi.waitFor(() => expect(session.isLocked).toBe(true));
  session.signedIn("bob", "new");
  await expect(response).rejects.toMatchObject({ code: 16 });
  await expect(gateway.call("kv/put", {})).rejects.toMatchObject({ code: 16 });
  expect(sent).toEqual(["old.1"]);
  expect(session.ended.aborted).toBe(true);
});

test("polling pauses in a tab that nobody has used for long, and other calls don't", async () => {
  const { gateway, sent, clock, activity } = consoleWith({ body: { n: 1 } }, { body: { n: 2 } });
  clock.advance(601_000);
  const polled = gateway.host("summary", { isPolling: true });
  expect(await gateway.call("kv/txn", {})).toEqual({ n: 1 });
  expect([sent.length, activity.isPaused.value]).toEqual([1, true]);
  activity.noteInput();
  expect(await polled).toEqual({ n: 2 });
});

test("a refusal says its code, that of a stream as well", async () => {
  const refusal = { code: 14, message: "no connection" };
  const { gateway } = consoleWith(
    { status: 503, body: refusal },
    { status: 503, body: { error: refusal } },
    { status: 503, body: { ...refusal, error: "no connection" } },
  );
  for (let i = 0; i < 3; i++) {
    await expect(gateway.stream("watch", {}).next()).rejects.toMatchObject(refusal);
  }
});

/** A host that freezes before its response, or in its body. @returns the requests' signals */
function freeze(at: "head" | "body"): readonly AbortSignal[] {
  const signals: AbortSignal[] = [];
  vi.stubGlobal("fetch", async (_path: string, { signal }: { signal: AbortSignal }) => {
    signals.push(signal);
    const aborted = new Promise<never>((_, reject) => signal.addEventListener("abort", reject));
    return at === "head" ? aborted : new Response(new ReadableStream({ pull: () => aborted }));
  });
  return signals;
}

test.each([
  { what: "call", at: "head", send: (to: Gateway) => to.call("kv/range", {}) },
  { what: "call", at: "body", send: (to: Gateway) => to.host("members") },
  { what: "sign-in", at: "head", send: (to: Gateway) => to.authenticate("ana", "secret") },
  { what: "stream", at: "head", send: (to: Gateway) => to.stream("watch", {}).next() },
] as const)("a $what fails if the host freezes in the response's $at", async ({ at, send }) => {
  const { gateway, clock } = consoleWith();
  const signals = freeze(at);
  const response = send(gateway);
  await expect.poll(() => signals.length).toBe(1);
  clock.advance(TIMEOUT_MS);
  await expect(response).rejects.toMatchObject({ code: 4, message: "no answer within 20 s" });
});

test("a stream that has begun may stay silent", async () => {
  const { gateway, clock } = consoleWith();
  const signals = freeze("body");
  const history = new SeenHistory();
  const begun = vi.spyOn(history, "noteStream");
  void gateway.stream("watch", {}, { history }).next();
  await expect.poll(() => begun.mock.calls.length).toBe(1);
  clock.advance(TIMEOUT_MS);
  expect(signals[0]?.aborted).toBe(false);
});

test("the wait for a sign-in is outside a call's timeout", async () => {
  const { session, gateway, clock } = consoleWith(expired, { body: { n: 1 } });
  const response = gateway.call("kv/range", {});
  await expect.poll(() => session.isAsking.value).toBe(true);
  clock.advance(TIMEOUT_MS);
  session.signedIn("ana", "new");
  expect(await response).toEqual({ n: 1 });
});

test("an error tells of an alarm until a later summary has none", async () => {
  const full = { code: 8, message: "etcdserver: mvcc: database space exceeded" };
  const [none, raised] = [{ body: { alarms: [] } }, { body: { alarms: [{ alarm: "NOSPACE" }] } }];
  const { gateway, clock } = consoleWith(none, { status: 429, body: full }, raised, none);
  await gateway.summary({});
  const error = callErrorOf(await gateway.call("kv/put", {}).catch((cause: unknown) => cause));
  for (let poll = 0; poll < 2; poll++) {
    expect(failureText(error)).toContain("takes no writes");
    clock.advance(1);
    await gateway.summary({});
  }
  expect(failureText(error)).toBe("The alarm that caused this has ended. Try again.");
});
