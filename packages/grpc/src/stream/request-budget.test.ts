import { expect, test } from "vitest";
import { RequestBudget } from "./request-budget.ts";

const BUDGET_BYTES = 2 ** 20;

/** Opens a connection, and takes 1 KiB at a time until it is refused or has `kibMax`. */
function take(budget: RequestBudget, address: string, kibMax: number): number {
  const use = budget.connect(address);
  for (let kib = 0; kib < kibMax; kib++) {
    budget.add(use, 1_024);
    if (budget.allows(use, (kib + 1) * 1_024)) continue;
    budget.add(use, -1_024);
    return kib;
  }
  return kibMax;
}

test("an address may fill the budget through many connections, and another is still served", () => {
  const named: unknown[] = [];
  const clock = { nowMs: () => 0 };
  const budget = new RequestBudget(BUDGET_BYTES, clock, ({ address }) => named.push(address));
  while (take(budget, "leaker", 10) > 0);
  expect(budget.usedBytes).toBe(BUDGET_BYTES);
  // That is a fifth of the reserve.
  expect(take(budget, "other", 100)).toBe(12);
  expect(named).toEqual(["leaker"]);
});
