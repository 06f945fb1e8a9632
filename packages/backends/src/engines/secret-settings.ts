// A module's free-text settings may hold secrets, such as the password in a database URL.
import { unescape as percentDecode } from "node:querystring";
import { isError } from "@kvorum/base";
import type { DefinedEngine } from "../define/define-engine.ts";
import type { Engine } from "../port/port.ts";
import { isFreeText } from "../shared/settings/read-settings.ts";
import { isEngineName } from "./engine-names.ts";

const HIDDEN = "(hidden)";
/** A shorter value is no secret, and hiding it would garble the numbers and words of a message. */
const SECRET_LENGTH_MIN = 4;

/**
 * A value of `--backend` as anybody may see it. A built-in engine's settings stay visible.
 * @param engine the loaded engine. Its sizes, durations, numbers, booleans and choices stay visible
 *   if `defineEngine` declares them; without it, all values of a module are hidden
 */
export function shownBackend(backend: string, engine?: Engine): string {
  const parts = partsOf(backend, engine);
  if (parts.length === 0) return backend;
  const shown = parts.map(({ visible, secret }) => (secret === "" ? visible : visible + HIDDEN));
  return backend.slice(0, backend.indexOf("?") + 1) + shown.join("&");
}

/**
 * Returns a function that hides the secrets of `backend` wherever a text quotes them.
 * @param engine as for `shownBackend`
 * @returns undefined if there are no secrets
 */
export function redactorOf(backend: string, engine?: Engine): Redactor | undefined {
  const secrets = partsOf(backend, engine)
    .flatMap(({ secret }) => spellingsOf(secret))
    .filter((secret) => secret.length >= SECRET_LENGTH_MIN && !/^(true|false)$/.test(secret))
    .sort((left, right) => right.length - left.length);
  if (secrets.length === 0) return undefined;
  const escaped = secrets.map((secret) => RegExp.escape(secret));
  const pattern = new RegExp(`(?<![A-Za-z0-9])(?:${escaped.join("|")})(?![A-Za-z0-9])`, "g");
  return (text) => text.replace(pattern, HIDDEN);
}

export type Redactor = (text: string) => string;

/** Redacts the message, the remedy and the stack of an error and of its causes, in place. */
export function redactError(error: unknown, redact: Redactor, seen = new Set<Error>()): unknown {
  if (typeof error === "string") return redact(error);
  if (!isError(error) || seen.has(error)) return error;
  seen.add(error);
  // The stack first: V8 may format it on first access.
  for (const key of ["stack", "message", "remedy", "cause"]) {
    const old: unknown = Reflect.get(error, key);
    const value = redactError(old, redact, seen);
    if (value !== old) Reflect.defineProperty(error, key, { value, configurable: true });
  }
  const { errors } = error as AggregateError;
  for (const inner of Array.isArray(errors) ? errors : []) redactError(inner, redact, seen);
  return error;
}

/** The engine with its errors and warnings redacted: a driver's messages often quote its URL. */
export function withRedactedErrors(engine: Engine, redact: Redactor): Engine {
  const fail = (error: unknown): never => {
    throw redactError(error, redact);
  };
  const open: Engine["open"] = async ({ warn, ...options }) =>
    engine.open({ ...options, warn: warn && ((message) => warn(redact(message))) });
  return { ...engine, open: (options) => open(options).then((it) => guarded(it, fail), fail) };
}

/** Passes what any method of a store, its views or their scans throws through `fail`. */
function guarded<Target extends object>(target: Target, fail: (error: unknown) => never): Target {
  const guard = (result: unknown, name: string | symbol): unknown => {
    if (result instanceof Promise) return result.then((value) => guard(value, name), fail);
    const hasMethods = name === "view" || Symbol.asyncIterator in Object(result);
    return hasMethods ? guarded(result as object, fail) : result;
  };
  return new Proxy(target, {
    get(_target, name) {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      return (...parameters: unknown[]) => {
        try {
          return guard(member.apply(target, parameters), name);
        } catch (error) {
          return fail(error);
        }
      };
    },
  });
}

/** One NAME=VALUE, split into what may be shown and what may not. */
interface Part {
  readonly visible: string;
  readonly secret: string;
}

function partsOf(backend: string, engine: Engine | undefined): Part[] {
  const at = backend.indexOf("?");
  if (at < 0 || isEngineName(backend.slice(0, at))) return [];
  const { definition } = (engine ?? {}) as Partial<DefinedEngine>;
  const isPublic = (name: string): boolean => {
    if (definition === undefined) return false;
    const { settings = {} } = definition;
    // `defineEngine` adds the choice `values`.
    return Object.hasOwn(settings, name) ? !isFreeText(settings[name]!) : name === "values";
  };
  return backend
    .slice(at + 1)
    .split("&")
    .map((part) => {
      // Anything but NAME=VALUE may be the rest of a password that has an "&" in it.
      const [visible = "", name = ""] = /^([\w.-]+)=/.exec(part) ?? [];
      if (isPublic(name)) return { visible: part, secret: "" };
      return { visible, secret: part.slice(visible.length) };
    });
}

/** A value as it was typed and as the engine got it, and the password in it, if it has one. */
function spellingsOf(value: string): string[] {
  const given = percentDecode(value);
  const password = /:\/\/[^:/@]*:(.+)@|\b(?:password|pwd)=([^\s;&]+)/i.exec(given);
  const inner = password?.[1] ?? password?.[2] ?? "";
  return [value, given, JSON.stringify(given).slice(1, -1), inner, percentDecode(inner)];
}
