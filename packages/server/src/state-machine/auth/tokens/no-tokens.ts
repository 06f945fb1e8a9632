import { apiError } from "@kvorum/api";
import type { AuthInfo } from "../auth-info.ts";
import type { Tokens } from "./tokens.ts";

/** --auth-token="": nobody can log in. Users are identified by certificates only. */
export const noTokens: Tokens = {
  newPrefix: () => "",
  issue: () => {
    throw apiError("authFailed");
  },
  holder: (): AuthInfo | undefined => undefined,
  forget: () => {},
  forgetAll: () => {},
};
