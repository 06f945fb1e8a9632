import { resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { TargetError } from "./target-error.ts";

export type BackupUrl =
  | { readonly kind: "file"; readonly url: string; readonly directory: string }
  /** `prefix` is empty or ends with "/". */
  | { readonly kind: "s3"; readonly url: string; readonly bucket: string; readonly prefix: string };

const FORMS = "use file:///DIR or s3://BUCKET/PREFIX";
/** Wider than AWS's rule, since other servers allow upper case and underscores. */
const BUCKET = /^[A-Za-z0-9][\w.-]{1,253}[A-Za-z0-9]$/;

/** @throws TargetError "INVALID" with the remedy */
export function parseBackupUrl(given: string): BackupUrl {
  const text = given.trim();
  const [, scheme = "", rest = ""] = /^([a-z][a-z0-9+.-]*):(.*)$/is.exec(text) ?? [];
  const isFile = scheme.toLowerCase() === "file";
  // A secret key may contain "/", so a password can't be told from a path. The error omits the URL.
  if (!isFile && /^\/\/[^/]*(:.*)?@/s.test(rest)) {
    const remedy = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead";
    throw new TargetError("INVALID", `a backup URL must not hold credentials: ${remedy}`);
  }
  const shown = JSON.stringify(text.replace(/\?.*/s, "?…"));
  const invalid = (why: string) => new TargetError("INVALID", `the backup URL ${shown} ${why}`);
  if (text !== "" && scheme === "") {
    throw invalid(`has no scheme: for that directory, use ${pathToFileURL(text).href}`);
  }
  if (/^https?$/i.test(scheme)) {
    throw invalid(
      "names a server: use s3://BUCKET/PREFIX, and --backup-s3-endpoint for the server",
    );
  }
  if (!isFile && scheme.toLowerCase() !== "s3") throw invalid(`is not supported: ${FORMS}`);
  if (/[?#]|\p{Cc}/u.test(rest)) {
    throw invalid(`has a query, a fragment or a control character: ${FORMS}`);
  }
  return isFile ? fileUrl(rest, invalid) : s3Url(rest, invalid);
}

type Invalid = (why: string) => TargetError;

function fileUrl(rest: string, invalid: Invalid): BackupUrl {
  const notAbsolute =
    "needs an absolute directory, after three slashes: file:///var/backups/kvorum";
  if (!rest.startsWith("/") || /^\/\/(?!localhost\/)[^/]/.test(rest)) throw invalid(notAbsolute);
  let directory: string;
  try {
    directory = resolve(fileURLToPath(`file:${rest}`));
  } catch {
    throw invalid('is no valid path: write a "%" as "%25"');
  }
  if (directory === "/") throw invalid(notAbsolute);
  return { kind: "file", url: pathToFileURL(directory).href, directory };
}

/** The prefix is taken literally, as AWS's tools take it. */
function s3Url(rest: string, invalid: Invalid): BackupUrl {
  const [bucket = "", ...path] = rest.startsWith("//") ? rest.slice(2).split("/") : [];
  if (bucket.includes(":")) {
    throw invalid(
      "names a server: use s3://BUCKET/PREFIX, and --backup-s3-endpoint for the server",
    );
  }
  if (!BUCKET.test(bucket)) throw invalid("has no valid bucket name: use s3://BUCKET/PREFIX");
  const segments = path.filter((segment) => segment !== "");
  if (segments.includes(".") || segments.includes("..")) {
    throw invalid('has "." or ".." in its prefix, which S3 servers treat differently: remove it');
  }
  const prefix = segments.map((segment) => `${segment}/`).join("");
  return { kind: "s3", url: `s3://${[bucket, ...segments].join("/")}`, bucket, prefix };
}
