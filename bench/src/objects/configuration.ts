import { metadataOf } from "./metadata.js";
import type { ObjectTemplate } from "./object-writer.js";
import { encodeMessage } from "./proto-encoder.js";
import { CONFIG_MAP, inEnvelope, SECRET } from "./schemas.js";
import { slot } from "./slots.js";
import type { Vocabulary } from "./vocabulary.js";

/** Settings of a service, as text of `dataBytes`. */
export function configMapTemplate(words: Vocabulary, dataBytes: number): ObjectTemplate {
  const [namespace, name] = [words.team(), `${words.service()}-config`];
  const data = { "config.yaml": words.configuration(dataBytes) };
  const metadata = metadataOf({
    name,
    namespace,
    labels: { "app.kubernetes.io/managed-by": "Helm" },
    managers: [{ name: "helm", apiVersion: "v1", fields: { data } }],
  });
  const value = encodeMessage({ metadata, data }, CONFIG_MAP);
  return {
    key: `/registry/configmaps/${namespace}/${name}-`,
    value: inEnvelope({ apiVersion: "v1", kind: "ConfigMap" }, value),
  };
}

/** A release of Helm: its manifests, compressed and as base64, of about `dataBytes`. */
export function secretTemplate(words: Vocabulary, dataBytes: number): ObjectTemplate {
  const [namespace, name] = [words.team(), `sh.helm.release.v1.${words.service()}`];
  const data = { release: slot("r").repeat(Math.ceil(dataBytes / slot("r").length)) };
  const metadata = metadataOf({
    name,
    namespace,
    labels: { owner: "helm", status: "deployed" },
    managers: [{ name: "helm", apiVersion: "v1", fields: { data: { release: "" } } }],
  });
  const value = encodeMessage({ metadata, data, type: "helm.sh/release.v1" }, SECRET);
  return {
    key: `/registry/secrets/${namespace}/${name}-`,
    value: inEnvelope({ apiVersion: "v1", kind: "Secret" }, value),
  };
}

/** A custom resource, which is stored as JSON: an application with the state of its parts. */
export function customResourceTemplate(words: Vocabulary): ObjectTemplate {
  const [namespace, name] = [words.team(), words.service()];
  const [apiVersion, kind] = ["argoproj.io/v1alpha1", "Application"];
  const spec = {
    destination: { namespace, server: "https://kubernetes.default.svc" },
    source: { path: `apps/${name}`, repoURL: `https://git.example.com/${namespace}/deploy.git` },
    syncPolicy: { automated: { prune: true, selfHeal: true } },
  };
  const status = {
    health: { status: "Healthy" },
    history: Array.from({ length: words.between(1, 10) }, (_, id) => ({
      id,
      revision: words.hex(40),
      deployedAt: "2026-12-01T11:20:05Z",
      source: spec.source,
    })),
    reconciledAt: slot("d"),
    resources: Array.from({ length: words.between(5, 40) }, () => ({
      group: "apps",
      kind: "Deployment",
      name: words.service(),
      namespace,
      version: "v1",
      status: "Synced",
      health: { status: "Healthy" },
    })),
  };
  const metadata = metadataOf({
    name,
    namespace,
    labels: { team: namespace },
    managers: [{ name: "argocd-controller", apiVersion, fields: { spec, status } }],
  });
  // As JSON the times of the metadata are text, and the managed fields an object.
  const [managed] = metadata.managedFields as readonly { readonly fieldsV1: string }[];
  const managedFields = [{ ...managed, time: slot("d"), fieldsV1: JSON.parse(managed!.fieldsV1) }];
  const object = {
    apiVersion,
    kind,
    spec,
    status,
    metadata: { ...metadata, creationTimestamp: "2026-12-01T11:20:05Z", managedFields },
  };
  return {
    key: `/registry/argoproj.io/applications/${namespace}/${name}-`,
    value: Buffer.from(JSON.stringify(object)),
  };
}
