// `npm run release`: writes kvorum-VERSION-linux-x64.tar.gz, which runs where no Node is: the package
// with its libraries, and the runtime. Everything comes from npm's registry, nothing is compiled.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, relative } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { licenceOf } from "./licences.mjs";
import { root } from "./state.mjs";

const ARCHITECTURE = process.arch;
const MACHINE = { x64: "x86_64", arm64: "aarch64" }[ARCHITECTURE];
const PLATFORM = `linux-${ARCHITECTURE}`;
/** The npm package with the archive's Node, which is a long-term release. */
const RUNTIME_NAME = `node-${PLATFORM}`;
const RUNTIME_VERSION = "26.15.1";
/** The files that a library needs only to be compiled, tested or read. */
const UNUSED = /^(deps|src|include|docs|test|\.github|binding\.gyp)$|\.([cm]?ts|map|c|cc|cpp|h)$/;
const WARM_MAX_MS = 60_000;

const { version, bin, optionalDependencies } = JSON.parse(
  readFileSync(join(root, "package.json"), "utf8"),
);
const name = `kvorum-${version}-${PLATFORM}`;
const stage = mkdtempSync(join(tmpdir(), "kvorum-release-"));
const place = join(stage, name);
const library = join(place, "lib");
const modules = join(library, "node_modules");

function npm(folder, ...args) {
  return execFileSync("npm", args, { cwd: folder, encoding: "utf8" }).trim();
}

function install() {
  mkdirSync(library, { recursive: true });
  writeFileSync(join(library, "package.json"), "{}");
  const packed = npm(root, "pack", "--silent", "--pack-destination", stage).split("\n").at(-1);
  const runtime = `${RUNTIME_NAME}@${RUNTIME_VERSION}`;
  const quietly = ["--no-audit", "--no-fund", "--loglevel=error", "--ignore-scripts"];
  // Optional libraries are named, since npm would otherwise skip one that fails to install.
  // crc32-sse42 is left out, since npm would refuse it on other platforms than x64.
  const optional = Object.entries(optionalDependencies)
    .filter(([name]) => name !== "crc32-sse42")
    .map(([name, of]) => `${name}@${of}`);
  npm(library, "install", join(stage, packed), runtime, ...optional, ...quietly);
}

/** The folders of the installed packages, including nested ones. */
function packagesIn(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder).flatMap((entry) => {
    const path = join(folder, entry);
    if (entry.startsWith("@")) return packagesIn(path);
    return existsSync(join(path, "package.json"))
      ? [path, ...packagesIn(join(path, "node_modules"))]
      : [];
  });
}

function writeLicences(packages) {
  const bundled = readFileSync(join(modules, "kvorum", "dist", "LICENCES.txt"), "utf8");
  const texts = [...packages.map(licenceOf), bundled];
  writeFileSync(join(place, "LICENCES.txt"), texts.join(`\n${"-".repeat(80)}\n\n`));
}

/** Shows the package's manual at the top of the archive, where its relative links hold too. */
function writeManual() {
  const installed = join(modules, "kvorum");
  const pages = readdirSync(installed).filter((file) => file.endsWith(".md"));
  for (const file of [...pages, "LICENSE", "packaging/kvorum.service"]) {
    copyFileSync(join(installed, file), join(place, basename(file)));
  }
  for (const folder of ["docs", "examples", "packaging"]) {
    symlinkSync(relative(place, join(installed, folder)), join(place, folder));
  }
}

function removeUnused(packages) {
  for (const folder of packages) {
    // koffi runs from its folder src.
    if (folder.endsWith("/kvorum") || folder.endsWith("/koffi")) continue;
    for (const entry of readdirSync(folder)) {
      if (UNUSED.test(entry)) rmSync(join(folder, entry), { recursive: true });
    }
    const prebuilds = join(folder, "prebuilds");
    if (!existsSync(prebuilds)) continue;
    for (const entry of readdirSync(prebuilds)) {
      if (!entry.startsWith(PLATFORM)) rmSync(join(prebuilds, entry), { recursive: true });
    }
  }
}

const launcher = (target) => `#!/bin/sh
# Runs the command with the Node.js of this folder.
here=$(dirname "$(readlink -f "$0")")
if [ "$(uname -sm)" != "Linux ${MACHINE}" ]; then
  echo "This archive of Kvorum is for Linux on ${MACHINE}, not for $(uname -sm): take the one for it" >&2
  exit 1
fi
case "$here" in *:*)
  echo "$here has a colon, so its Node.js can't be put on the PATH: move the folder" >&2
  exit 1 ;;
esac
for part in lib/node lib/node_modules/kvorum/${target}; do
  [ -x "$here/$part" ] && continue
  echo "$here/$part is missing: unpack the archive again; link its commands, don't copy them" >&2
  exit 1
done
case "$0" in etcd | */etcd) export KVORUM_CALLED_AS=etcd ;; esac
PATH="$here/lib:$PATH" exec "$here/lib/node_modules/kvorum/${target}" "$@"
`;

function writeCommands() {
  const runtime = join(modules, RUNTIME_NAME);
  renameSync(join(runtime, "bin", "node"), join(library, "node"));
  rmSync(runtime, { recursive: true });
  rmSync(join(modules, ".bin"), { recursive: true });
  for (const [command, target] of Object.entries(bin)) {
    writeFileSync(join(place, command), launcher(target), { mode: 0o755 });
  }
  // These get their own folder, so that putting the archive on the PATH hides no real etcd.
  mkdirSync(join(place, "etcd-bin"));
  for (const suffix of ["", "ctl", "utl"]) {
    symlinkSync(`../kvorum${suffix}`, join(place, "etcd-bin", `etcd${suffix}`));
  }
}

/** Runs each command once, so that the archive has a code cache and the first start is quick. */
async function warm() {
  const cache = join(modules, "kvorum", "dist", "cache");
  for (const command of ["kvorumctl", "kvorumutl"]) {
    execFileSync(join(place, command), ["version"], { stdio: "ignore" });
  }
  const free = "http://127.0.0.1:0";
  const urls = ["--listen-client-urls", free, "--advertise-client-urls", free];
  const peers = ["--listen-peer-urls", free, "--initial-advertise-peer-urls", free];
  const cluster = ["--initial-cluster", `default=${free}`, "--log-level", "error"];
  const args = ["--data-dir", join(stage, "data"), ...urls, ...peers, ...cluster];
  const server = spawn(join(place, "kvorum"), args, { stdio: "inherit" });
  const ended = once(server, "exit");
  const isCached = () =>
    readdirSync(cache).some((file) => /^kvorum-.*-x64$|^kvorum-.*-arm64$/.test(file));
  for (let waitedMs = 0; !isCached() && waitedMs < WARM_MAX_MS; waitedMs += 100) await delay(100);
  server.kill();
  await ended;
  if (!isCached()) throw new Error("the server of the archive does not start");
}

try {
  if (process.platform !== "linux" || MACHINE === undefined) {
    throw new Error(
      `archives are made on Linux, for x64 or arm64, not on ${process.platform}-${process.arch}`,
    );
  }
  install();
  const packages = packagesIn(modules);
  writeLicences(packages);
  writeManual();
  removeUnused(packages);
  writeCommands();
  await warm();
  const archive = join(process.cwd(), `${name}.tar.gz`);
  // Whatever the umask is here, a service's user must be able to run what root has unpacked.
  const rights = ["--owner=0", "--group=0", "--mode=go+rX,go-w"];
  execFileSync("tar", [...rights, "-C", stage, "-czf", archive, name]);
  console.log(archive);
} finally {
  rmSync(stage, { recursive: true, force: true });
}
