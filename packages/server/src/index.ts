export {
  type EmbeddedServer,
  type EmbedEngineOptions,
  type EmbedOptions,
  startEmbedded,
} from "./embed.js";
export { Member } from "./member/member.js";
export type { MemberOptions } from "./member-options.js";
export type { RunningNode } from "./serve/start-node.js";
export { StartError } from "./start-error.js";
