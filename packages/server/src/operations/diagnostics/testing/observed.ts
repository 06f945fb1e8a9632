import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { type Peer, Status, type StatusCode } from "@kvorum/grpc";
import type { LogFields, Logger } from "../../../shared/observe/logger.ts";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { AuditLog } from "../audit/audit-log.ts";
import type { TokenNames } from "../clients.ts";
import { RequestObserver } from "../request-observer.ts";

export function peerAt(remoteAddress: string): Peer {
  const socket = { remoteAddress, remotePort: 7 } as Peer["socket"];
  return { socket, address: `${remoteAddress}:7`, state: undefined };
}

type Type<Message> = {
  fromPartial(value: never): Message;
  encode(message: Message): { finish(): Uint8Array };
};

export function encoded<Message>(type: Type<Message>, value: object): Buffer {
  return Buffer.from(type.encode(type.fromPartial(value as never)).finish());
}

export const rangeOf = (key: string) =>
  encoded(etcdserverpb.RangeRequest, { key: Buffer.from(key) });

export interface Asked {
  readonly peer?: Peer;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly sentBytes?: number;
  readonly code?: StatusCode;
  readonly tookMs?: number;
}

/** The hook without a member. A token is its user's name. */
export function observed({
  isAudited = false,
  isDebug = false,
  log = undefined as Logger | undefined,
  tokens = {} as Partial<TokenNames>,
} = {}) {
  const clock = new SimulatedClock();
  const logged: LogFields[] = [];
  const logger = log ?? {
    ...recordingLogger((level, msg, fields) => logged.push({ level, msg, ...fields })),
    isDebug,
  };
  const auth = { nameOf: (token: string) => token, holderOf: () => undefined, ...tokens };
  const hook = new RequestObserver({ auth, clock, logger, slowRequestMs: 300 });
  const lines: string[] = [];
  const audit = isAudited ? new AuditLog(lines, clock) : undefined;
  hook.attach({ audit, tracer: undefined, close: async () => {} });
  const usual = peerAt("10.0.0.1");
  const hooks = new Map<string, ReturnType<typeof hook.forMethod>>();
  const begin = (name: string, request?: Buffer, { peer = usual, metadata = {} }: Asked = {}) => {
    if (!hooks.has(name)) hooks.set(name, hook.forMethod(`/etcdserverpb.${name}`));
    const get = (field: string) => metadata[field];
    const call = { peer, metadata: { get, getAll: () => [] }, cancelled: false };
    return { call, record: hooks.get(name)!.begin(call, request) };
  };
  const ask = (name: string, request: Buffer, asked: Asked = {}) => {
    const { record } = begin(name, request, asked);
    record.sent(asked.sentBytes ?? 0);
    record.ended(asked.code ?? Status.OK, "", asked.tookMs ?? 0);
  };
  return {
    clock,
    hook,
    audit,
    logged,
    lines,
    begin,
    ask,
    report: (limit = 0) => hook.traffic.report(limit),
  };
}
