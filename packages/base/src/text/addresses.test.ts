import { expect, test } from "vitest";
import { isPeerUrl } from "./addresses.ts";

test.each([
  "http://10.0.0.3:2380",
  " HTTPS://etcd-0.my_zone:2380",
  "http://[::1]:2380",
  "http://[fe80::1%25eth0]:2380",
  "unix://localhost:2380",
  "unixs:///run/peer",
  "unix:peer",
  "unix:///My Dir/peer",
  "unix:///a%20b",
])("%j is one", (text) => {
  expect(isPeerUrl(text)).toBe(true);
});

test.each([
  "",
  "10.0.0.3:2380",
  "http://10.0.0.3",
  "http://10.0.0.3:2380/",
  "ftp://a:1",
  "unix://a:b",
  "http://[fe80::1%eth0]:2380",
  "http://%HOST%:2380",
  "http://[10.0.0.1]:2380",
  "http://[host]:2380",
  "http://a]:2380",
  "http://[::1]x:2380",
  "http://a b@h:2380",
  "\uFEFFhttp://a:1",
  "http://a:1\uFEFF",
  "unix:///a\x01",
  "unix:///a%2",
  "http://[x@[::1]:1",
])("%j is none", (text) => {
  expect(isPeerUrl(text)).toBe(false);
});
