import { expect, onTestFinished } from "vitest";
import { testUnless } from "../support/skip.ts";
import { base64, put, startEngines } from "./console-clusters.ts";
import { complaintsOf, launchBrowser, noBrowser } from "./support.ts";

const field = (number: number, value: string) =>
  `${String.fromCharCode((number << 3) | 2, value.length)}${value}`;

function deployment({ replicas, manager }: { replicas: number; manager: string }): string {
  const managedFields = `\x8a\x01${String.fromCharCode(manager.length + 2)}${field(1, manager)}`;
  const metadata = field(1, field(1, "<b>api</b>") + managedFields);
  const status = field(3, `\x10${String.fromCharCode(replicas)}`);
  const type = field(1, field(1, "apps/v1") + field(2, "Deployment"));
  return btoa(`k8s\0${type}${field(2, metadata + status)}`);
}

testUnless(noBrowser)("a Kubernetes change has names, which are loaded on demand", async () => {
  const [browser, cluster] = await Promise.all([launchBrowser(), startEngines(["lmdb"])]);
  onTestFinished(async () => void (await Promise.all([browser.close(), cluster.stop()])));
  await put(cluster, "plain", "no object");
  const versions = [
    { replicas: 12, manager: "first-manager" },
    { replicas: 15, manager: "second-manager" },
    { replicas: 15, manager: "third-manager" },
  ];
  for (const version of versions) {
    await cluster.call("kv/put", { key: base64("api"), value: deployment(version) });
  }
  const page = await browser.newPage();
  const complaints = complaintsOf(page);
  const loads: string[] = [];
  page.on("request", (request) => /kubernetes/.test(request.url()) && loads.push(request.url()));
  await cluster.open(page, "/keys/plain");
  await page.getByText("no object").waitFor();
  expect(loads).toEqual([]);

  const shown = () => page.locator(".pane").innerText();
  await page.getByRole("treeitem", { name: "api" }).click();
  await expect.poll(shown).toContain('name: "<b>api</b>"\nstatus:\n  replicas: 15');
  expect(await shown()).not.toContain("-manager");
  await page.getByText("History", { exact: true }).click();
  await expect.poll(shown).toMatch(/status\.replicas: 12.*status\.replicas: 15/s);
  expect(await shown()).not.toContain("-manager");
  await page.getByText("Only managedFields changed").click();
  expect(await shown()).toContain("third-manager");
  await page.setViewportSize({ width: 1_000, height: 300 });
  expect(await page.evaluate("document.documentElement.scrollHeight")).toBe(300);
  expect([loads.length, complaints]).toEqual([1, []]);
});
