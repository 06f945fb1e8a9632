import { BackendError } from "../../port/port.ts";

/**
 * The error for a file that seems intact but is not in the format that Kvorum reads. Kvorum parses
 * the files of the engines' libraries itself, and each release is made for specific versions of
 * those libraries.
 * @param found what the file says, such as "data version 3"
 */
export function otherFormat(file: string, library: string, found: string): BackendError {
  return new BackendError(
    "ENGINE",
    `${file}: ${found}, which this version of Kvorum does not read. Another version of the npm ` +
      `package ${library} wrote it: start the Kvorum that ran here before, save a snapshot ` +
      "(kvorumctl snapshot save FILE), and restore that here (kvorumutl snapshot restore FILE). " +
      "One member of several is removed and added again instead",
  );
}
