import { describe, expect, it } from "vitest";
import { defaultInterface, detectDefaultHost } from "./default-host.ts";
import { FlagValues } from "./flag-value.ts";
import { flags } from "./flags.ts";
import { opensslCiphers, unknownCipherSuite } from "./tls-names.ts";

describe("the table of flags", () => {
  it("names each flag and each YAML key once, with a default of its own type", () => {
    const values = new FlagValues();
    for (const flag of flags) expect(() => values.value(flag.name)).not.toThrow();
    const names = flags.map((flag) => flag.name);
    expect(new Set(names).size).toBe(names.length);
    const keys = flags.flatMap((flag) => flag.yaml ?? []);
    expect(new Set(keys).size).toBe(keys.length);
  });
});

describe("cipher suites", () => {
  it("are translated to OpenSSL's names, with all of TLS 1.3 unless one is named", () => {
    const names = ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_RSA_WITH_RC4_128_SHA"];
    expect(unknownCipherSuite(names)).toBeUndefined();
    expect(unknownCipherSuite(["ECDHE-RSA-AES128-GCM-SHA256"])).toBe("ECDHE-RSA-AES128-GCM-SHA256");
    expect(opensslCiphers(names)).toBe(
      "ECDHE-RSA-AES128-GCM-SHA256:TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256",
    );
    expect(opensslCiphers(["TLS_AES_256_GCM_SHA384"])).toBe("TLS_AES_256_GCM_SHA384");
    expect(opensslCiphers([])).toBeUndefined();
  });
});

describe("the default host", () => {
  it("is on the interface of the best default route", () => {
    const head = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT";
    const route = (name: string, destination: string, metric: number) =>
      `${name}\t${destination}\t0101A8C0\t0003\t0\t0\t${metric}\t${destination === "00000000" ? "00000000" : "00FFFFFF"}\t0\t0\t0`;
    const rows = [
      route("eth0", "00000000", 200),
      route("wlan0", "00000000", 100),
      route("lo", "0000007F", 0),
    ];
    expect(defaultInterface([head, ...rows, ""].join("\n"))).toBe("wlan0");
    expect(defaultInterface(`${head}\n${rows[2]}\n`)).toBeUndefined();
    const host = detectDefaultHost();
    expect(host === undefined || /^\d+\.\d+\.\d+\.\d+$/.test(host)).toBe(true);
  });
});
