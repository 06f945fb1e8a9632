/** Whether traffic to this host stays on the machine, so that it needs no encryption. */
export function isLoopbackHost(host: string): boolean {
  return /^(localhost|(::ffff:)?127(\.\d+){3}|[0:]+:0*1)$/i.test(host);
}
