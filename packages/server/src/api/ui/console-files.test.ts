import { MemoryFileSystem } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { ConsoleFiles } from "./console-files.ts";

test.each(["list", "readFile"] as const)("a failure of %s is not remembered", async (call) => {
  const fs = new MemoryFileSystem();
  await fs.makeDirectory("/console");
  await fs.writeFile("/console/index.html", Buffer.from("html"));
  vi.spyOn(fs, call).mockRejectedValueOnce(Object.assign(new Error("EMFILE"), { code: "EMFILE" }));
  const files = new ConsoleFiles(fs, "/console");
  await expect(files.find("index.html")).rejects.toThrow("EMFILE");
  expect(`${(await files.find("index.html"))?.bytes}`).toBe("html");
});
