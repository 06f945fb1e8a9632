import type { Directory } from "./access.ts";

/** Changes users or roles and shows the outcome. @returns whether it succeeded */
export type Change = (path: string, request: object) => Promise<boolean>;

export interface DirectoryProps {
  readonly directory: Directory;
  readonly change: Change;
}
