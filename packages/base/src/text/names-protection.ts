const PROTECTING = [
  "m?tls|ssl|ciphers?|encrypt(?:ion|ed)?|secur(?:e|ity)|cert(?:ificate)?s?|crl|trusted|ca",
  "auth(?:entication)?|jwt|password|credentials?|user|token|key|secret",
  "backupurl|audit",
].join("|");
const QUALIFYING = [
  "client|peer|server|root|transport|backup|private|public|chain|file|name|log|suites",
  "enabled?|required?|use|verify|allowed|cn|hostname|min|version|config|options",
].join("|");
const NAME = new RegExp(`^(?:${QUALIFYING})*(?:${PROTECTING})(?:${PROTECTING}|${QUALIFYING})*$`);

/**
 * Whether an unknown setting asks for encryption, authentication, the backup or the audit log. Such
 * a setting is refused where another would be ignored, since its user believes in a protection that
 * is not there. All its words must fit: "require-client-cert" does, "cert-renewal-days" doesn't.
 */
export function namesProtection(name: string): boolean {
  return NAME.test(lettersOf(name));
}

/** A setting's name without case and separators, so that flags, keys and variables compare. */
export function lettersOf(name: string): string {
  return name.toLowerCase().replace(/[^a-z0-9]/g, "");
}

/** Finds an option that is set and names a protection, but is not among the `known` ones. */
export function unknownProtection(options: unknown, known: readonly string[]): string | undefined {
  const isLost = ([name, value]: [string, unknown]) =>
    Boolean(value) && !known.includes(name) && namesProtection(name);
  return Object.entries(Object(options)).find(isLost)?.[0];
}
