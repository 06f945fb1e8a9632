import { ApiError, apiErrorText, type etcdserverpb } from "@kvorum/api";
import { hexId } from "@kvorum/base";
import { respondError } from "../../shared/http/respond.ts";
import type { V2Access } from "./access.ts";
import { admitMethods, type Exchange, readBody, respondJson, respondMessage } from "./exchange.ts";
import { v2Limits } from "./limits.ts";

export const MEMBERS_PATH = "/v2/members";

/** Serves /v2/members: the members as v2 shows them, changed by the requests of the v3 API. */
export async function serveMembers(access: V2Access, exchange: Exchange): Promise<void> {
  if (!admitMethods(exchange, ["GET", "POST", "DELETE", "PUT"])) return;
  if (access.standing().isAuthEnabled) {
    respondMessage(exchange, 401, "Insufficient credentials");
    return;
  }
  exchange.response.setHeader("X-Etcd-Cluster-ID", access.clusterId);
  const { method, path } = exchange;
  const name = path.slice(MEMBERS_PATH.length).replace(/^\//, "");
  try {
    if (method === "GET") await show(access, exchange, name);
    else if (method === "POST") await add(access, exchange);
    else await change(access, exchange, name);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    respondMessage(exchange, statusOf(error), error.message);
  }
}

async function show(access: V2Access, exchange: Exchange, name: string): Promise<void> {
  const members = await access.members();
  if (name === "") {
    respondJson(exchange, 200, `${JSON.stringify({ members: members.map(viewOf) })}\n`);
    return;
  }
  if (name !== "leader") {
    respondMessage(exchange, 404, "Not found");
    return;
  }
  const { leader } = access.standing();
  const found = members.find(({ ID }) => ID === leader);
  if (found === undefined) respondMessage(exchange, 503, "During election");
  else respondJson(exchange, 200, `${JSON.stringify(viewOf(found))}\n`);
}

async function add(access: V2Access, exchange: Exchange): Promise<void> {
  const peerUrls = await readPeerUrls(exchange);
  if (peerUrls === undefined) return;
  const member = await access.addMember(peerUrls);
  respondJson(exchange, 201, `${JSON.stringify(viewOf(member))}\n`);
}

async function change(access: V2Access, exchange: Exchange, name: string): Promise<void> {
  if (name === "") {
    respondError(exchange.response, 405, "Method Not Allowed");
    return;
  }
  // A script takes 404 for "removed already".
  const members = await access.members({ linearizable: true });
  const found = members.find(({ ID }) => hexId(ID) === name.toLowerCase().replace(/^0+/, ""));
  if (found === undefined) {
    respondMessage(exchange, 404, `No such member: ${name}`);
    return;
  }
  if (exchange.method === "DELETE") await access.removeMember(found.ID);
  else {
    const peerUrls = await readPeerUrls(exchange);
    if (peerUrls === undefined) return;
    await access.updateMember(found.ID, peerUrls);
  }
  exchange.response.writeHead(204, {});
  exchange.response.end();
}

/** Undefined: the request was refused. */
async function readPeerUrls(exchange: Exchange): Promise<readonly string[] | undefined> {
  const given = exchange.request.headers["content-type"]?.toString() ?? "";
  const type = given.split(";", 1)[0]!.trim().toLowerCase();
  if (type !== "application/json") {
    const message = `Bad Content-Type ${type}, accept application/json`;
    respondMessage(exchange, 415, message);
    return undefined;
  }
  const urls = peerUrlsOf(await readBody(exchange));
  if (urls === undefined) {
    respondMessage(exchange, 400, 'the body must be JSON like {"peerURLs":["http://host:2380"]}');
  }
  return urls;
}

function peerUrlsOf(json: string): readonly string[] | undefined {
  if (json.length > v2Limits.memberJsonCharactersMax) return undefined;
  try {
    const { peerURLs } = JSON.parse(json) as { readonly peerURLs?: unknown };
    const isList = Array.isArray(peerURLs) && peerURLs.every((url) => typeof url === "string");
    return isList ? peerURLs : undefined;
  } catch {
    return undefined;
  }
}

function viewOf({ ID, name, peerURLs, clientURLs }: etcdserverpb.Member) {
  return { id: hexId(ID), name, peerURLs, clientURLs };
}

function statusOf({ message }: ApiError): number {
  if (message === apiErrorText("memberExists") || message === apiErrorText("peerUrlExists")) {
    return 409;
  }
  if (message === apiErrorText("memberNotFound")) return 404;
  return message === apiErrorText("badMemberUrls") ? 400 : 500;
}
