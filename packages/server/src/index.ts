export type { MemberOptions } from "./boot/member-options.js";
export {
  type EmbeddedClientOptions,
  type EmbeddedServer,
  type EmbedEngineOptions,
  type EmbedOptions,
  startEmbedded,
} from "./embed.js";
export { Member } from "./process/member/member.js";
export type { RunningNode } from "./process/serve/start-node.js";
export { StartError } from "./shared/start-error.js";
