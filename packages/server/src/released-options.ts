import type * as embed from "./embed.js";

/**
 * The options of `startEmbedded` as `@kvorum/server` released them: programs read a directory and
 * flags that are texts. The function takes more, and so does this name in the package `kvorum`.
 */
export interface EmbedOptions extends embed.EmbedOptions {
  readonly dataDir: string;
  readonly flags?: Readonly<Record<string, string>>;
}
