import { existsSync, readFileSync } from "node:fs";

export interface Mount {
  readonly id: string;
  readonly point: string;
  /** The device, such as "/dev/loop3". */
  readonly source: string;
}

const MOUNT_INFO = "/proc/self/mountinfo";

/**
 * Lists this process's mounts. The list is empty except on Linux. Source: proc_pid_mountinfo(5).
 */
export function readMounts(): Mount[] {
  if (!existsSync(MOUNT_INFO)) return [];
  const lines = readFileSync(MOUNT_INFO, "utf8").trimEnd().split("\n");
  return lines.map((line) => {
    const fields = line.split(" ").map(unescapeOctal);
    return { id: fields[0]!, point: fields[4]!, source: fields[fields.indexOf("-", 6) + 2]! };
  });
}

/** The mount that an open file is on. Source: proc_pid_fdinfo(5). */
export function mountOf(fd: number): Mount | undefined {
  const id = /^mnt_id:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))?.[1];
  return readMounts().find((mount) => mount.id === id);
}

function unescapeOctal(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));
}
