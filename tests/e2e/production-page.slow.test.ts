import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect } from "vitest";
import { parse } from "yaml";
import { HOSTS, Site, whyNoSite } from "../support/production-site.ts";
import { testUnless } from "../support/skip.ts";

testUnless(whyNoSite())(
  "the page's commands give a cluster with users, a backup, limits and metrics, which outlives its disks",
  async () => {
    const site = await Site.install();
    // Python checks certificates this strictly.
    await site.shell("openssl verify -x509_strict -CAfile ca.pem */cert.pem");
    const { users, prometheus, lostDisks } = site.page;
    const members = HOSTS.map((host) => site.start(host));
    expect(await site.shell(users)).toContain("Authentication Enabled");

    expect(await site.ctl("app", "put app/key value")).toBe("OK\n");
    await expect(site.ctl("app", "put other value")).rejects.toThrow("permission denied");
    // That put made revision 2.
    const verify =
      "./kvorumutl backup verify file:///mnt/backup --backup-key-file backup.key -w json";
    await expect
      .poll(async () => JSON.parse(await site.shell(verify)), { interval: 1_000 })
      .toMatchObject({ ranges: [{ lastRevision: 2 }] });

    const asPeer = async (user: string) => {
      const pem = (name: string) => readFileSync(join(site.directory, "cluster", user, name));
      const tls = { ca: pem("ca.pem"), cert: pem("cert.pem"), key: pem("key.pem"), agent: false };
      const request = get(site.localize("https://10.0.0.1:2380/members"), tls);
      return await json((await once(request, "response"))[0]);
    };
    expect(await asPeer("b")).toHaveLength(3);
    await expect(asPeer("app")).rejects.toThrow(/socket hang up|ECONNRESET/);

    const { targets } = parse(site.localize(prometheus)).scrape_configs[0].static_configs[0];
    expect(targets).toHaveLength(3);
    for (const target of targets) {
      const metrics = await (await fetch(`http://${target}/metrics`)).text();
      expect(metrics).toMatch(/^kvorum_limit\{.*leases/m);
    }

    for (const host of HOSTS) await site.bash(site.localize(lostDisks, host));
    await Promise.all(members.map(({ stop }) => stop("SIGKILL")));
    await site.bash("rm -r {a,b,c}/var/lib/kvorum/data");
    for (const host of HOSTS) site.start(host);
    await site.ctl("root", "check cluster --voters 3 --wait 3m");
    expect(await site.ctl("app", "get app/key --print-value-only")).toBe("value\n");
  },
  400_000,
);
