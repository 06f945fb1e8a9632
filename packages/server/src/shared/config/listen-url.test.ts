import { expect, test } from "vitest";
import { parseListenUrl } from "./listen-url.ts";

test("the scheme is in lower case in the text that ids are made of, as in etcd", () => {
  expect(parseListenUrl("HTTP://Host:1")).toMatchObject({ value: { href: "http://Host:1" } });
});
