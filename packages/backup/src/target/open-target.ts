import { parseBackupUrl } from "./backup-url.js";
import { FileTarget } from "./file-target.js";
import type { S3Options, Target } from "./target.js";

/**
 * Doesn't contact the target, so a member can start while it is down.
 * @throws TargetError "INVALID" for a malformed URL or endpoint, or an unusable CA file
 */
export async function openTarget(url: string, s3: S3Options = {}): Promise<Target> {
  const parsed = parseBackupUrl(url);
  if (parsed.kind === "file") return new FileTarget(parsed);
  // The SDK takes time and memory to load.
  const { openS3Target } = await import("./s3-target.js");
  return openS3Target(parsed, s3);
}
