import type { Member, TlsOptions } from "@kvorum/client";
import { errorText, failure } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import type { CtlContext } from "./context.ts";
import { isPlain } from "./security.ts";

/** The flag of the verbs that contact each endpoint separately. */
export const clusterFlag = {
  cluster: flag.bool("use all endpoints from the cluster member list"),
} as const;

/** The endpoints given, or with --cluster those that the members advertise. @throws CtlError */
export async function clusterEndpoints(
  context: CtlContext,
  flags: { readonly cluster: boolean },
): Promise<readonly string[]> {
  if (!flags.cluster) return context.endpoints;
  const { cluster } = await context.client();
  const { tls } = await context.clientOptions();
  try {
    const { members } = await cluster.memberList({ timeoutMs: context.timeoutMs });
    return members.flatMap((member) => clientUrlsOf(member, tls));
  } catch (cause) {
    const text = errorText(cause);
    const what = "failed to fetch endpoints from etcd cluster member list";
    throw failure("error", new Error(`${what}: ${text}`, { cause }));
  }
}

/** With TLS, a plain URL stays only for a member without another, so that its refusal is shown. */
export function clientUrlsOf({ clientURLs: urls }: Member, tls: TlsOptions | undefined): string[] {
  return tls === undefined || urls.every(isPlain) ? urls : urls.filter((url) => !isPlain(url));
}
