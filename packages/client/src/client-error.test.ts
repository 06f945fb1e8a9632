import { expect, test } from "vitest";
import { unconnectedError } from "./client-error.ts";

test("a failed handshake is reported with OpenSSL's reason alone", () => {
  const openssl =
    "804CE703CC7F0000:error:0A00045C:SSL routines:ssl3_read_bytes:" +
    "tlsv13 alert certificate required:../deps/openssl/ssl/rec_layer_s3.c:1601:SSL alert number 116\n";
  expect(unconnectedError(new Error(openssl))).toMatchObject({
    message: "No connection established. Last error: tls: tlsv13 alert certificate required",
    isUnsent: true,
  });
});
