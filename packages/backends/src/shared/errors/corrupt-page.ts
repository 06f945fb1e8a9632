import { REPAIR_MEMBER } from "@kvorum/base";
import { BackendError } from "../../port/port.ts";

export function corruptPage(path: string, page: number, what: string): BackendError {
  return new BackendError("CORRUPT", `${path}: corrupt at page ${page}: ${what}`, {
    remedy: REPAIR_MEMBER,
  });
}
