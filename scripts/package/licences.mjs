// The licences of the libraries that are in the bundle.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { draft } from "./state.mjs";

/** The source of packages/ui/src/gen/kubernetes-schema.ts, which is no package of npm. */
const KUBERNETES = `k8s.io/api and k8s.io/apimachinery (Apache-2.0)

The web console's names of fields are generated from the .proto files of these Go modules.
Copyright The Kubernetes Authors. The text of the licence is that of Kvorum's file LICENSE.
`;

/** @param output the bundler's, which names the modules of each file */
export function writeLicences(output) {
  const folders = new Set();
  for (const { modules = {} } of output) {
    for (const id of Object.keys(modules)) {
      const [folder] = /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(id) ?? [];
      if (folder !== undefined) folders.add(folder.replace(/^\0/, ""));
    }
  }
  const texts = [...[...folders].map(licenceOf).sort(), KUBERNETES];
  writeFileSync(join(draft, "LICENCES.txt"), texts.join(`\n${"-".repeat(80)}\n\n`));
}

/** Name, version, licence and its text, for a folder of node_modules. */
export function licenceOf(folder) {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const files = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file));
  const texts = files.map((file) => readFileSync(join(folder, file), "utf8").trim());
  return `${[`${name} ${version} (${license})`, ...texts].join("\n\n")}\n`;
}
