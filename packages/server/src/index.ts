export type { MemberOptions } from "./boot/member-options.ts";
export {
  type EmbeddedClientOptions,
  type EmbeddedServer,
  type EmbedEngineOptions,
  type EmbedOptions,
  startEmbedded,
} from "./embed.ts";
export { Member } from "./process/member/member.ts";
export type { RunningNode } from "./process/serve/start-node.ts";
export { StartError } from "./shared/start-error.ts";
