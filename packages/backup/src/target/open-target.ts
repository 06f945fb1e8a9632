import { parseBackupUrl } from "./backup-url.ts";
import { FileTarget } from "./file-target.ts";
import type { S3Options, Target } from "./target.ts";
import { TargetError } from "./target-error.ts";

/**
 * Creates the target for a backup URL. It doesn't contact the target, so a member can start while
 * that is down.
 * @throws TargetError "INVALID" for a malformed URL or endpoint, an unusable CA file, or an
 *   option that would have no effect
 */
export async function openTarget(url: string, s3: S3Options = {}): Promise<Target> {
  const parsed = parseBackupUrl(url);
  if (parsed.kind === "file") {
    refuseS3Options(parsed.url, s3);
    return new FileTarget(parsed);
  }
  // The AWS SDK is imported only here, because it takes time and memory to load.
  const { openS3Target } = await import("./s3-target.ts");
  return openS3Target(parsed, s3);
}

/** Refuses S3 options with a file URL. The operator would believe that the backup goes to S3. */
function refuseS3Options(url: string, s3: S3Options): void {
  const { endpoint, region, usesPathStyle, caFile } = s3;
  const given = { endpoint, region, "path-style": usesPathStyle, "ca-file": caFile };
  const [name] = Object.entries(given).find(([, value]) => value) ?? [];
  if (name === undefined) return;
  const remedy = "give an s3:// URL, or remove it";
  throw new TargetError("INVALID", `--backup-s3-${name} would have no effect on ${url}: ${remedy}`);
}
