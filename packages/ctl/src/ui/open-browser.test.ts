import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { openBrowser } from "./open-browser.ts";

const ADDRESS = "http://127.0.0.1:1/folder/#secret";

test.skipIf(process.platform !== "linux")(
  "the browser reaches the address through a redirecting file",
  async () => {
    const directory = scratchDirectory("browser");
    const [browser, told] = [join(directory, "xdg-open"), join(directory, "told")];
    // Everybody sees its arguments, and only this user the file that they name.
    const script = `#!/bin/sh\nstat -c %a "$1" >"${told}.part"\ncat "$1" >>"${told}.part"\n`;
    writeFileSync(browser, `${script}echo "$*" >>"${told}.part"\nmv "${told}.part" "${told}"\n`);
    chmodSync(browser, 0o755);
    const forget = openBrowser(ADDRESS, {
      PATH: `${directory}:${process.env.PATH}`,
      DISPLAY: ":1",
    });
    await expect.poll(() => existsSync(told)).toBe(true);
    const [mode, rest = ""] = readFileSync(told, "utf8").split(/\n(.*)/s, 2);
    expect(mode).toBe("600");
    expect(rest).toContain(`url=${ADDRESS}`);
    const file = rest.slice(rest.indexOf(">", rest.indexOf("url=")) + 1).trim();
    expect(file).not.toContain("secret");
    expect(existsSync(file)).toBe(true);
    forget();
    expect(existsSync(file)).toBe(false);
  },
);
