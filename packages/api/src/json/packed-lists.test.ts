import { expect, test } from "vitest";
import { DiagnosticsDefinition, RevisionTimesResponse } from "../gen/diagnostics.ts";
import { messageToJsonPieces } from "./json-encoder.ts";
import { JsonMethods } from "./json-methods.ts";
import { messageToJson } from "./message-to-json.ts";

const schema = new JsonMethods();

test.each([
  [[], "{}"],
  [[0n, 1_700_000_000_000n], '{"times_ms":["0","1700000000000"]}'],
])("the packed list %s becomes %s", (timesMs, json) => {
  const desc = schema.message("kvorumpb.RevisionTimesResponse");
  const bytes = RevisionTimesResponse.encode({ header: undefined, timesMs }).finish();
  expect(messageToJson(desc, bytes)).toBe(json);
  expect([...messageToJsonPieces(desc, bytes, 2)].join("")).toBe(json);
});

test.each(Object.values(DiagnosticsDefinition.methods))(
  "$name has a response in JSON",
  ({ name }) => {
    const { output } = schema.method(`/kvorumpb.Diagnostics/${name}`);
    expect(messageToJson(output, new Uint8Array(0))).toBe("{}");
  },
);
