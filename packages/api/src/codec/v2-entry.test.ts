import { expect, test } from "vitest";
import { decodeProposal } from "./proposal.ts";

/** From the log of etcd 3.4.23. */
const REST = "2800320038004800500058006000680070007800800100";
const VERSION = `0884a8eef6a2d8a8ff3212035055541a0a2f302f76657273696f6e2205332e342e30${REST}`;
const ATTRIBUTES =
  "0881a8eef6a2d8a8ff3212035055541a252f302f6d656d626572732f6330323334626461346535333266652f6174" +
  "747269627574657322367b226e616d65223a226f6c64222c22636c69656e7455524c73223a5b22687474703a2f2f" +
  `3132372e302e302e313a3233383931225d7d${REST}`;

const decode = (hex: string) => decodeProposal(Buffer.from(hex, "hex")).other;

test("what an older etcd logs of its members and its version is read", () => {
  expect(decode(VERSION)?.clusterVersionSet).toEqual({ ver: "3.4.0" });
  expect(decode(ATTRIBUTES)?.clusterMemberAttrSet).toEqual({
    memberID: 0xc0234bda4e532fen,
    memberAttributes: { name: "old", clientUrls: ["http://127.0.0.1:23891"] },
  });
});

test("a change of v2's keys is named, with the remedy", () => {
  const ofKey = VERSION.replace("2f302f", "2f312f");
  expect(() => decode(ofKey)).toThrow(`"PUT /1/version" of etcd's v2 API: upgrade that cluster`);
});

test("a v2 read decodes as an entry without a request", () => {
  const read = decode(`08011204${Buffer.from("QGET").toString("hex")}1a002200${REST}`);
  expect(Object.entries(read!).filter(([, value]) => value !== undefined)).toEqual([["ID", 1n]]);
});
