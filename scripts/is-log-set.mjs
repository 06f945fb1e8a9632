/** Whether the user says how to log. A flag of the script's own would clash with a variable. */
export function isLogSet(words, env) {
  if (words.some((word) => /^--?log-(level|format|outputs)/.test(word))) return true;
  return ["LEVEL", "FORMAT", "OUTPUTS"].some((name) => env[`ETCD_LOG_${name}`] !== undefined);
}
