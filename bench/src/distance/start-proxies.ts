import { messageOf } from "@kvorum/base";
import { onThreadMessage, startThread } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";

export interface ProxyPlan {
  /** Where each member listens, and what the others dial. */
  readonly routes: readonly { readonly peerAddress: string; readonly proxyAddress: string }[];
  readonly roundTripMs: number;
}

export interface Proxies {
  /** @throws BenchError "SERVER" if they had failed meanwhile */
  stop(): Promise<void>;
}

/**
 * Puts a distance between the members of a cluster. The proxies have their own thread, so that a busy
 * load generator adds nothing to the delay.
 * @throws BenchError "SERVER"
 */
export function startProxies(plan: ProxyPlan): Promise<Proxies> {
  const script = new URL("./proxy-worker.ts", import.meta.url);
  const thread = startThread(script, { workerData: plan });
  let failure: BenchError | undefined;
  const stop = async (): Promise<void> => {
    await thread.terminate();
    if (failure !== undefined) throw failure;
  };
  return new Promise((resolve, reject) => {
    onThreadMessage(thread, () => resolve({ stop }));
    thread.once("error", (error) => {
      failure = new BenchError("SERVER", `the proxies of --round-trip failed: ${messageOf(error)}`);
      reject(failure);
    });
  });
}
