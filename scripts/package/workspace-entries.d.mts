export const WORKSPACE_ENTRIES: ReadonlyMap<string, string>;
