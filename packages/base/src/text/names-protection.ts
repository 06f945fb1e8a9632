const WORDS = new RegExp(
  [
    "tls|ssl|cipher|crypt|secur|cert|crl|trusted|allowed|(ca|key)[-_]?file",
    "auth|jwt|password|credential|user[-_]?name",
    "backup|audit",
    "^(ca|key|user|token)$",
  ].join("|"),
  "i",
);

/**
 * Whether the name of a setting, known or not, speaks of encryption, authentication, the backup or
 * the audit log. Such a setting is refused where another would be ignored with a warning, since its
 * user believes in a protection that is not there.
 */
export function namesProtection(name: string): boolean {
  return WORDS.test(name);
}

/** Finds an option that is set and names a protection, but is not among the `known` ones. */
export function unknownProtection(options: unknown, known: readonly string[]): string | undefined {
  const isLost = ([name, value]: [string, unknown]) =>
    Boolean(value) && !known.includes(name) && namesProtection(name);
  return Object.entries(Object(options)).find(isLost)?.[0];
}
