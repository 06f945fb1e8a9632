import { type Client, ClientError, type EndpointCallOptions } from "@kvorum/client";

/** Why a member has no answer, most telling first: it doesn't know, or it is etcd. */
const NO_RESPONSE = ["OUT_OF_RANGE", "UNIMPLEMENTED"];

/**
 * Asks one member. If that has no answer, asks all of the client's endpoints and takes the first.
 * @throws ClientError the most telling one, if none has an answer
 */
export async function askMembers<Answer>(
  { endpoints }: Client,
  ask: (options: EndpointCallOptions) => Promise<Answer>,
): Promise<Answer> {
  try {
    return await ask({});
  } catch (first) {
    if (endpoints.length === 1 || !NO_RESPONSE.some((code) => hasCode(first, code))) throw first;
    const answered = new AbortController();
    try {
      const { signal } = answered;
      return await Promise.any(endpoints.map((endpoint) => ask({ endpoint, signal })));
    } catch (all) {
      const errors: unknown[] = [first, ...(all as AggregateError).errors];
      throw NO_RESPONSE.flatMap((code) => errors.filter((error) => hasCode(error, code)))[0];
    } finally {
      answered.abort();
    }
  }
}

export function hasCode(error: unknown, code: string): error is ClientError {
  return error instanceof ClientError && error.code === code;
}
