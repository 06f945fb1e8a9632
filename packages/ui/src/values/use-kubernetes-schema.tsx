import type { ComponentChild } from "preact";
import { useCallback } from "preact/hooks";
import { useResponse } from "../parts/use-response.ts";
import type { KubernetesSchema } from "./kubernetes-text.ts";

const NO_NAMES: KubernetesSchema = { kinds: {}, messages: {} };

/**
 * Loads the names of Kubernetes' fields on first use.
 * @returns the schema, or undefined while it is loading; and a warning if that has failed
 */
export function useKubernetesSchema({
  isNeeded,
}: {
  readonly isNeeded: boolean;
}): [KubernetesSchema | undefined, ComponentChild] {
  const load = useCallback(
    async () => (isNeeded ? (await import("../gen/kubernetes-schema.ts")).schema : NO_NAMES),
    [isNeeded],
  );
  const { value, error } = useResponse(load)[0].value;
  if (!isNeeded) return [NO_NAMES, null];
  if (error === undefined) return [value, null];
  const warning = (
    <p class="warning">
      The fields go by their numbers, because their names could not be loaded. Reload the page.
    </p>
  );
  return [NO_NAMES, warning];
}
