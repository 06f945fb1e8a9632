import { SimulatedClock } from "@kvorum/base";
import { SeenHistory } from "@kvorum/base/keyspace";
import { afterEach, expect, test, vi } from "vitest";
import { Gateway } from "./gateway.ts";
import { HISTORY_HEADER, isHistoryChanged } from "./seen-history.ts";
import { Session } from "./session.ts";
import { UserActivity } from "./user-activity.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

interface Served {
  /** The revision of the created response. */
  readonly revision: number;
  readonly token?: string;
  /** The revision that a linearizable read would get. */
  readonly committed?: number;
}

/** Opens one stream after another for one watch. @returns the requests, in order */
async function resume(...streams: readonly Served[]): Promise<string[]> {
  const session = new Session({ getItem: () => null, setItem() {}, removeItem() {} });
  const clock = new SimulatedClock();
  const gateway = new Gateway(session, new UserActivity(clock), clock);
  const history = new SeenHistory();
  const requests: string[] = [];
  for (const { revision, token, committed } of streams) {
    vi.stubGlobal("fetch", async (path: string, init: { headers: Record<string, string> }) => {
      requests.push(init.headers[HISTORY_HEADER] ?? path);
      if (path.endsWith("range")) return Response.json({ header: { revision: String(committed) } });
      const result = { created: true, header: { revision: String(revision), raft_term: "3" } };
      const headers: Record<string, string> =
        token === undefined ? {} : { [HISTORY_HEADER]: token };
      return new Response(`${JSON.stringify({ result })}\n`, { headers });
    });
    for await (const response of gateway.watch({ key: "aw==", range_end: "" }, { history })) {
      expect(response.created).toBe(true);
    }
  }
  return requests;
}

test("each stream sends the history that the previous one has seen", async () => {
  const requests = await resume({ revision: 9, token: "A" }, { revision: 9 }, { revision: 10 });
  expect(requests).toEqual(["0:0:", "3:9:A", "3:9:"]);
});

test("a member of etcd that lags raises no alarm, and lowers nothing", async () => {
  const lagging = { revision: 4, committed: 9 };
  const requests = await resume({ revision: 9, token: "A" }, lagging, { revision: 9 });
  expect(requests).toEqual(["0:0:", "3:9:A", "../v3/kv/range", "3:9:A"]);
});

test("an etcd that went back ends the watch", async () => {
  const resumed = resume({ revision: 9 }, { revision: 4, committed: 8 });
  await expect(resumed).rejects.toSatisfy(isHistoryChanged);
});
