import { ScalarType } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  decodeProposal,
  etcdserverpb,
  healthpb,
  JsonMethods,
  v3electionpb,
  v3lockpb,
} from "../index.ts";
import { type DecodableType, decodeMessage, type EncodableType, encodeMessage } from "./message.ts";

type AnyType = DecodableType<unknown> & EncodableType<unknown>;

const services = [etcdserverpb, healthpb, v3electionpb, v3lockpb].flatMap((scope) =>
  Object.entries(scope).flatMap(([name, value]) => (name.endsWith("Definition") ? [value] : [])),
) as { fullName: string; methods: Record<string, { name: string; requestType: AnyType }> }[];

/** Every text of every request, as [method, field number, type of the request]. */
function requestTexts(): [string, number, AnyType][] {
  const schema = new JsonMethods();
  return services.flatMap(({ fullName, methods }) =>
    Object.values(methods).flatMap(({ name, requestType }) => {
      const path = `/${fullName}/${name}`;
      return schema
        .method(path)
        .input.fields.filter(({ scalar }) => scalar === ScalarType.STRING)
        .map(({ number }): [string, number, AnyType] => [path, number, requestType]);
    }),
  );
}

test("a text of a request is whole UTF-8, or the request is refused", () => {
  const texts = requestTexts();
  expect(texts.length).toBeGreaterThanOrEqual(20);
  const field = (number: number, bytes: readonly number[]) =>
    Buffer.from([(number << 3) | 2, bytes.length, ...bytes]);
  // A Latin-1 letter, half a surrogate pair, a zero in two bytes, a code point beyond the last.
  const refused = [[0xfc], [0xed, 0xa0, 0x80], [0xc0, 0x80], [0xf4, 0x90, 0x80, 0x80]];
  for (const [path, number, type] of texts) {
    for (const bytes of refused) {
      const long = [...Array(100).fill(0x61), ...bytes];
      for (const text of [bytes, long]) {
        expect(() => decodeMessage(type, field(number, text)), path).toThrow(
          "string field contains invalid UTF-8",
        );
      }
    }
    const good = field(number, [...Buffer.from("\ufeffbüro \ufffd 😀")]);
    expect(Buffer.from(encodeMessage(type, decodeMessage(type, good)))).toEqual(good);
  }
});

test("half a surrogate pair is never written as another character", () => {
  const { AuthRoleAddRequest } = etcdserverpb;
  for (const name of ["\ud800", `${"a".repeat(300)}\udc00`]) {
    expect(() => encodeMessage(AuthRoleAddRequest, { name })).toThrow(/invalid UTF-8/);
  }
});

test("an entry of an older member of etcd, which let such names in, can still be applied", () => {
  // InternalRaftRequest{authRoleAdd: {name: "b\xfcro"}}
  const name = Buffer.from("b\xfcro", "latin1");
  const request = Buffer.from([0x0a, name.length, ...name]);
  const tag = [0x82, 0x4b]; // field 1200, delimited
  const entry = Buffer.from([...tag, request.length, ...request]);
  expect(decodeProposal(entry).other?.authRoleAdd?.name).toBe("b\ufffdro");
});
