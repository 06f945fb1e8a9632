import type * as embed from "./embed.js";

/**
 * The options of `startEmbedded` as `@kvorum/server` released them: programs may rely on `dataDir`
 * and the `flags` being strings. The function accepts more, and so does the type of this name in
 * the package `kvorum`.
 */
export interface EmbedOptions extends embed.EmbedOptions {
  readonly dataDir: string;
  readonly flags?: Readonly<Record<string, string>>;
}
