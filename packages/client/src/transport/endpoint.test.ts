import { expect, test } from "vitest";
import { parseEndpoint } from "./endpoint.ts";

test.each([
  ["127.0.0.1:2379", "127.0.0.1:2379", "if-configured"],
  ["http://a.example:2379", "a.example:2379", "never"],
  ["https://a.example:2379/", "a.example:2379", "require"],
  ["https://[::1]:2379", "[::1]:2379", "require"],
  [":2379", "localhost:2379", "if-configured"],
  ["http://:2379", "localhost:2379", "never"],
  ["HTTPS://user:word@a.example:2379", "a.example:2379", "require"],
  ["unix:///run/etcd.sock", "unix:/run/etcd.sock", "if-configured"],
  ["unixs:///run/etcd.sock:0", "unix:/run/etcd.sock:0", "require"],
  ["/run/etcd.sock", "unix:/run/etcd.sock", "if-configured"],
  ["unix://local.sock", "unix:local.sock", "if-configured"],
])("%s is reached at %s, TLS %s", (text, target, tls) => {
  expect(parseEndpoint(text)).toMatchObject({ text, target, tls });
});

test("the certificate of a socket names its host without the port", () => {
  expect(parseEndpoint("unixs:///run/localhost:2379").serverName).toBe("localhost");
});

test.each([
  ["a.example:2379", { host: "a.example", port: 2379 }],
  ["https://a.example", { host: "a.example", port: 443 }],
  ["[::1]:2379", { host: "::1", port: 2379 }],
  ["::1", { host: "::1", port: 443 }],
  ["http://[fe80::1%25eth0]:2379", { host: "fe80::1%eth0", port: 2379 }],
  ["unix://localhost:2379", { path: "localhost:2379" }],
])("%s is dialed as %j", (text, address) => {
  expect(parseEndpoint(text).address).toEqual(address);
});
