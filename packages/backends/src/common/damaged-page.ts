import { BackendError } from "../port.js";
import { REPLACE_MEMBER } from "./replace-member.js";

export function damagedPage(path: string, page: number, what: string): BackendError {
  return new BackendError(
    "CORRUPT",
    `${path}: damaged at page ${page}: ${what}; ${REPLACE_MEMBER}`,
  );
}
