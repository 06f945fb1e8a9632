import type { Clock, LogIndex } from "@kvorum/base";
import type { Logger } from "../../../shared/observe/logger.ts";
import { authLimits } from "../limits.ts";
import { JwtTokens } from "./jwt-tokens.ts";
import { noTokens } from "./no-tokens.ts";
import { SimpleTokens } from "./simple-tokens.ts";
import type { TokenSpec } from "./token-spec.ts";
import type { Tokens } from "./tokens.ts";

/** The tokens that `--auth-token` asks for. */
export function openTokens(
  spec: TokenSpec,
  context: {
    readonly clock: Clock;
    readonly logger: Logger;
    /** Index of the last applied entry. */
    readonly appliedIndex: () => LogIndex;
  },
): Tokens {
  const { clock, logger, appliedIndex } = context;
  switch (spec.kind) {
    case "jwt":
      return new JwtTokens(spec.options, { clock, logger });
    case "none":
      return noTokens;
    case "simple": {
      // etcd warns here. These tokens are the default, so every start would.
      logger.info("simple token is not cryptographically signed");
      const seconds = spec.ttlSeconds === 0 ? authLimits.tokenTtlSeconds : spec.ttlSeconds;
      return new SimpleTokens({ clock, appliedIndex, ttlMs: seconds * 1000 });
    }
  }
}
