import type { ConversionDisplay } from "../serve/convert-at-start.js";
import type { OperatorConsole } from "./operator-console.js";
import type { Notify } from "./service-manager.js";

/**
 * The time that each report asks systemd for. The last one must cover the rest of the start. Source:
 * systemd's DefaultTimeoutStartSec.
 */
const EXTEND_TIMEOUT_USEC = 90_000_000;

/** Shows a conversion to the operator, and keeps systemd from timing the start out. */
export function conversionDisplay(operator: OperatorConsole, notify: Notify): ConversionDisplay {
  const { terminal } = operator;
  return {
    terminal,
    show(stage, text) {
      if (stage !== "running" || terminal === undefined) operator.say(text);
      const status = stage === "running" ? text : "";
      const state = `EXTEND_TIMEOUT_USEC=${EXTEND_TIMEOUT_USEC}\nSTATUS=${status}`;
      void notify(state, { level: "debug" });
    },
  };
}
