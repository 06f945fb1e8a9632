import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { CreateBucketCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { reservePort, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { vi } from "vitest";
import type { Certificates } from "./cluster-certificates.ts";
import { findOnPath } from "./processes.ts";

/** Static credentials, and no look-up of others. For this process and for members. */
export const S3_ENV = {
  AWS_ACCESS_KEY_ID: "kvorum-test-access-key",
  AWS_SECRET_ACCESS_KEY: "kvorum-test-secret-key",
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_PROFILE: "",
};

export interface S3Server {
  readonly endpoint: string;
  /** Only with certificates. */
  readonly tlsEndpoint: string;
  readonly bucket: string;
  /** While down, `endpoint` resets all connections. */
  setDown(isDown: boolean): void;
  /** While it hangs, `endpoint` accepts connections and never responds. */
  setHanging(isHanging: boolean): void;
  stop(): Promise<void>;
}

const HOST = "127.0.0.1";
const BUCKET = "backups";
const INSTALLED_BY_CI = fileURLToPath(new URL("../../.kvorum/seaweedfs/bin/weed", import.meta.url));

function findWeed(): string | undefined {
  if (process.env.KVORUM_TEST_WEED) return process.env.KVORUM_TEST_WEED;
  return existsSync(INSTALLED_BY_CI) ? INSTALLED_BY_CI : findOnPath("weed");
}

export function whyNoS3(): string | undefined {
  return findWeed() === undefined
    ? "no SeaweedFS: put weed on PATH or in KVORUM_TEST_WEED"
    : undefined;
}

/** Starts SeaweedFS on loopback, with one empty bucket. */
export async function startS3(certificates?: Certificates): Promise<S3Server> {
  const directory = scratchDirectory("s3");
  const [port, tlsPort, proxyPort] = [
    await reservePort(),
    await reservePort(),
    await reservePort(),
  ];
  const args = await argumentsOf(directory, port);
  if (certificates !== undefined) {
    const { cert, key } = certificates;
    args.push(`-s3.port.https=${tlsPort}`, `-s3.cert.file=${cert}`, `-s3.key.file=${key}`);
  }
  const child = spawnProgram(findWeed()!, args, {
    cwd: directory,
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text) => {
    log = (log + text).slice(-10_000);
  });
  const exited = once(child, "exit");
  const ended = exited.then(() => Promise.reject(new Error(`weed ended:\n${log}`)));
  await Promise.race([createBucket(port), ended]);
  const proxy = await startProxy({ port: proxyPort, serverPort: port });
  return {
    endpoint: `http://${HOST}:${proxyPort}`,
    tlsEndpoint: `https://${HOST}:${tlsPort}`,
    bucket: BUCKET,
    setDown: proxy.setDown,
    setHanging: proxy.setHanging,
    async stop() {
      proxy.close();
      child.kill("SIGKILL");
      await exited;
    },
  };
}

async function argumentsOf(directory: string, s3Port: number): Promise<string[]> {
  const credentials = [
    { accessKey: S3_ENV.AWS_ACCESS_KEY_ID, secretKey: S3_ENV.AWS_SECRET_ACCESS_KEY },
  ];
  const identities = [{ name: "test", credentials, actions: ["Admin", "Read", "List", "Write"] }];
  writeFileSync(join(directory, "s3.json"), JSON.stringify({ identities }));
  const args = [
    ...["-logtostderr", "server", `-dir=${directory}`, `-ip=${HOST}`, `-ip.bind=${HOST}`],
    ...["-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=256"],
    ...["-volume.max=64", "-volume.minFreeSpace=0"],
    ...["-s3", `-s3.port=${s3Port}`, "-s3.port.iceberg=0", "-s3.config=s3.json"],
    ...["-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"],
    `-s3.port.grpc=${await reservePort()}`,
  ];
  for (const part of ["master", "volume", "filer"]) {
    args.push(`-${part}.port=${await reservePort()}`, `-${part}.port.grpc=${await reservePort()}`);
  }
  return args;
}

/** Resolves once the server stores objects. */
async function createBucket(port: number): Promise<void> {
  const client = new S3Client({
    endpoint: `http://${HOST}:${port}`,
    region: "us-east-1",
    forcePathStyle: true,
    maxAttempts: 1,
    credentials: {
      accessKeyId: S3_ENV.AWS_ACCESS_KEY_ID,
      secretAccessKey: S3_ENV.AWS_SECRET_ACCESS_KEY,
    },
  });
  const patience = { timeout: 100_000, interval: 200 };
  const object = { Bucket: BUCKET, Key: "ready", Body: Buffer.alloc(64 * 1024) };
  try {
    await vi.waitFor(() => client.send(new CreateBucketCommand({ Bucket: BUCKET })), patience);
    await vi.waitFor(() => client.send(new PutObjectCommand(object)), patience);
  } finally {
    client.destroy();
  }
}

async function startProxy({ port, serverPort }: { port: number; serverPort: number }) {
  const sockets = new Set<Socket>();
  let isDown = false;
  let isHanging = false;
  const server = createServer((client) => {
    if (isDown) return void client.resetAndDestroy();
    const upstream = connect(serverPort, HOST);
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(from.setNoDelay());
      from.on("error", () => to.destroy()).on("close", () => sockets.delete(from));
      if (!isHanging) from.pipe(to);
    }
  });
  await once(server.listen(port, HOST), "listening");
  const setDown = (down: boolean): void => {
    isDown = down;
    if (down) for (const socket of sockets) socket.destroy();
  };
  return {
    setDown,
    setHanging(hanging: boolean) {
      isHanging = hanging;
      for (const socket of sockets) socket.destroy();
    },
    close() {
      setDown(true);
      server.close();
    },
  };
}
