import { TLSSocket } from "node:tls";
import type { UnaryCall } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import type { AuthStore } from "../../../state-machine/auth/auth-store.ts";
import { CallMetadata } from "../../gateway/call-metadata.ts";
import { Identities } from "./identities.ts";

test.each([
  { what: "by gRPC", given: {}, who: { username: "root", revision: 3 } },
  { what: "through a gateway", given: { metadata: new CallMetadata({}) }, who: undefined },
  { what: "without --client-cert-auth", given: { takesCommonNames: false }, who: undefined },
  { what: "that was not verified", given: { authorized: false }, who: undefined },
])("whether the certificate of a call $what identifies the caller", ({ given, who }) => {
  const usual = { metadata: new Map(), takesCommonNames: true, authorized: true };
  const { metadata, takesCommonNames, authorized } = { ...usual, ...given };
  const getPeerCertificate = () => ({ raw: Buffer.of(1), subject: { CN: "root" } });
  const socket = Object.setPrototypeOf({ authorized, getPeerCertificate }, TLSSocket.prototype);
  const auth = { isEnabled: true, revision: 3 } as AuthStore;
  const identities = new Identities({ auth, takesCommonNames, logger: recordingLogger() });
  expect(identities.of({ metadata, peer: { socket } } as unknown as UnaryCall)).toEqual(who);
});
