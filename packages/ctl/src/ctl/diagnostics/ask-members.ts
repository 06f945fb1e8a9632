import { type Client, ClientError, type EndpointCallOptions } from "@kvorum/client";

/** Why a member has no response, most telling first: it doesn't know, or it is etcd. */
const NO_RESPONSE = ["OUT_OF_RANGE", "UNIMPLEMENTED"];

/**
 * Asks one member. If that has no response, asks all of the client's endpoints and takes the first.
 * @throws ClientError the most telling one, if none has a response
 */
export async function askMembers<Response>(
  { endpoints }: Client,
  ask: (options: EndpointCallOptions) => Promise<Response>,
): Promise<Response> {
  try {
    return await ask({});
  } catch (first) {
    if (endpoints.length === 1 || !NO_RESPONSE.some((code) => hasCode(first, code))) throw first;
    const settled = new AbortController();
    try {
      const { signal } = settled;
      return await Promise.any(endpoints.map((endpoint) => ask({ endpoint, signal })));
    } catch (all) {
      const errors: unknown[] = [first, ...(all as AggregateError).errors];
      throw NO_RESPONSE.flatMap((code) => errors.filter((error) => hasCode(error, code)))[0];
    } finally {
      settled.abort();
    }
  }
}

export function hasCode(error: unknown, code: string): error is ClientError {
  return error instanceof ClientError && error.code === code;
}
