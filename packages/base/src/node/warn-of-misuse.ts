/** Bounds the memory of a program whose warnings all differ. */
const WARNINGS_MAX = 100;

const warned = new Set<string>();

/** Emits a process warning, once for each text. `node --trace-warnings` shows the call. */
export function warnOfMisuse(text: string): void {
  if (warned.has(text) || warned.size >= WARNINGS_MAX) return;
  warned.add(text);
  process.emitWarning(`Kvorum: ${text}`, { code: "KVORUM_MISUSE" });
}
