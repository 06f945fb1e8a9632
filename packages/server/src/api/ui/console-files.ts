import { createHash } from "node:crypto";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type FileSystem, systemCode } from "@kvorum/base";
import { zlibCall } from "@kvorum/base/node";

/** A file of the console, as it is sent. */
export interface ConsoleFile {
  readonly contentType: string;
  readonly bytes: Buffer;
  readonly compressed: Buffer;
  readonly tag: string;
  /** Its name changes with its content. */
  readonly isImmutable: boolean;
}

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  json: "application/json",
  svg: "image/svg+xml",
  png: "image/png",
  ico: "image/x-icon",
  woff2: "font/woff2",
};

/** Made by the build, from packages/ui. */
const DIRECTORY = new URL("../../../../ui/dist-page/", import.meta.url);

/**
 * The web console's files, read on first request and cached. Together they take about a megabyte.
 */
export class ConsoleFiles {
  readonly #fs: Pick<FileSystem, "list" | "readFile">;
  readonly #directory: string;
  readonly #files = new Map<string, Promise<ConsoleFile>>();
  #names: Promise<ReadonlySet<string>> | undefined;

  constructor(fs: Pick<FileSystem, "list" | "readFile">, directory = fileURLToPath(DIRECTORY)) {
    this.#fs = fs;
    this.#directory = directory;
  }

  /** @param name "index.html", "assets/index-1a2b3c.js"; undefined: there is no such file */
  async find(name: string): Promise<ConsoleFile | undefined> {
    // A failure is not kept: it may pass, as a lack of descriptors does.
    this.#names ??= this.#list().catch((error: unknown) => {
      this.#names = undefined;
      throw error;
    });
    // Only what is listed is read, so no name leads out of the directory.
    if (!(await this.#names).has(name)) return undefined;
    return this.#files.getOrInsertComputed(name, () => {
      const reading = this.#read(name);
      reading.catch(() => this.#files.delete(name));
      return reading;
    });
  }

  async #list(): Promise<ReadonlySet<string>> {
    const inside = async (folder: string) =>
      (await this.#fs.list(join(this.#directory, folder)).catch(noneIfMissing)).map((name) =>
        folder === "" ? name : `${folder}/${name}`,
      );
    const names = [...(await inside("")), ...(await inside("assets"))];
    return new Set(names.filter((name) => typeOf(name) !== undefined));
  }

  async #read(name: string): Promise<ConsoleFile> {
    const bytes = await this.#fs.readFile(join(this.#directory, name));
    return {
      contentType: typeOf(name)!,
      bytes,
      compressed: await zlibCall("gzip", bytes, { level: 9 }),
      tag: `"${createHash("sha256").update(bytes).digest("base64url").slice(0, 22)}"`,
      isImmutable: name.startsWith("assets/"),
    };
  }
}

function noneIfMissing(error: unknown): string[] {
  if (systemCode(error) !== "ENOENT") throw error;
  return [];
}

function typeOf(name: string): string | undefined {
  return CONTENT_TYPES[name.slice(name.lastIndexOf(".") + 1)];
}
