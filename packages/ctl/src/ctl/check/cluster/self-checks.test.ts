import { kvorumpb } from "@kvorum/api";
import type { Member } from "@kvorum/client";
import { expect, test } from "vitest";
import { certificateWarningsOf, reportedProblemsOf } from "./self-checks.ts";
import type { Finding } from "./survey.ts";

/** A member that responds. @param report undefined for one that lacks the call */
function found(
  id: number,
  fields: Partial<Member>,
  report?: Partial<kvorumpb.SelfCheckResponse>,
): Finding {
  const urls = { peerURLs: [`http://p${id}`], clientURLs: [`http://c${id}`] };
  const member = { ID: BigInt(id), name: `m${id}`, isLearner: false, ...urls, ...fields };
  const selfCheck = report && kvorumpb.SelfCheckResponse.create(report);
  return { member, state: "ok", status: {}, selfCheck } as Finding;
}

const UNPUBLISHED = { isLearner: true, clientURLs: [] };

test.each([{}, undefined])("a joiner is a problem, with the report %j", (report) => {
  expect(reportedProblemsOf([found(1, {}, report), found(2, UNPUBLISHED)])).toEqual([
    expect.stringContaining("the joiner m2 does not vote yet"),
  ]);
});

test.each([
  ["has never started", { ...UNPUBLISHED, name: "" }, []],
  ["was admitted", { ...UNPUBLISHED, name: "m2 (learner)" }, []],
  ["serves", { isLearner: true }, []],
  ["is embedded", UNPUBLISHED, [2n]],
])("an operator's learner that %s is no problem", (_, fields, embeddedLearnerIds) => {
  expect(reportedProblemsOf([found(1, {}, { embeddedLearnerIds }), found(2, fields)])).toEqual([]);
});

test("an empty member is named once", () => {
  const report = { emptyUrls: ["http://p3"] };
  expect(reportedProblemsOf([found(1, {}, report), found(2, {}, report)])).toEqual([
    expect.stringContaining("an empty member waits to join at http://p3"),
  ]);
});

test("a broken link counts between voters that run", () => {
  const report = { unreachableVoters: [2n, 3n].map((id) => ({ id, reason: "refused" })) };
  const down = { ...found(3, {}), status: undefined };
  const learner = found(4, { isLearner: true }, report);
  expect(reportedProblemsOf([found(1, {}, report), found(2, {}), down, learner])).toEqual([
    "the voter m1 can't reach the voter m2: refused",
  ]);
});

test("a certificate is warned of only once it is expiring", () => {
  const certificates = [1_000, 3_000, 9_000].map((notAfterMs) =>
    kvorumpb.Certificate.create({ notAfterMs, isExpiring: notAfterMs < 9_000 }),
  );
  const findings = [found(1, {}, { certificates })];
  expect(certificateWarningsOf(findings, 2_000)).toEqual([
    expect.stringContaining("of m1 expired at 1970-01-01T00:00:01"),
    expect.stringContaining("of m1 expires at 1970-01-01T00:00:03"),
  ]);
  expect(reportedProblemsOf(findings)).toEqual([]);
});
