import type { Prng } from "@kvorum/base";

const TEAMS = ["payments", "search", "identity", "media", "billing", "catalog", "mobile", "risk"];
const NOUNS = [
  "order",
  "session",
  "invoice",
  "profile",
  "ledger",
  "quote",
  "basket",
  "stock",
  "audit",
  "report",
  "mailer",
  "token",
  "upload",
  "feed",
  "price",
  "refund",
  "address",
  "consent",
];
const ROLES = ["api", "worker", "gateway", "indexer", "scheduler", "cache", "proxy", "exporter"];
const SETTINGS = [
  "URL",
  "HOST",
  "PORT",
  "TIMEOUT_SECONDS",
  "POOL_SIZE",
  "LOG_LEVEL",
  "REGION",
  "RETRIES",
  "BUCKET",
  "TOPIC",
  "ENABLED",
  "CACHE_TTL",
  "CONCURRENCY",
  "CLIENT_ID",
  "ENDPOINT",
];
const WORDS = [
  "the",
  "request",
  "of",
  "each",
  "service",
  "is",
  "sent",
  "to",
  "a",
  "queue",
  "and",
  "read",
  "by",
  "workers",
  "when",
  "limit",
  "exceeded",
  "retry",
  "with",
  "backoff",
  "until",
  "status",
  "ready",
  "false",
  "true",
  "default",
  "metrics",
  "path",
  "rule",
  "match",
  "prefix",
  "weight",
];

/** The names and texts of a cluster's users, from one seed. */
export class Vocabulary {
  readonly prng: Prng;

  constructor(prng: Prng) {
    this.prng = prng;
  }

  pick<T>(from: readonly T[]): T {
    return from[this.prng.below(from.length)]!;
  }

  /** From `least` to `most`. */
  between(least: number, most: number): number {
    return least + this.prng.below(most - least + 1);
  }

  team(): string {
    return this.pick(TEAMS);
  }

  /** "invoice-worker". */
  service(): string {
    return `${this.pick(NOUNS)}-${this.pick(ROLES)}`;
  }

  /** "ORDER_POOL_SIZE". */
  setting(): string {
    return `${this.pick(NOUNS).toUpperCase()}_${this.pick(SETTINGS)}`;
  }

  /** What a setting may be set to. */
  value(): string {
    const { prng } = this;
    const dice = prng.below(4);
    if (dice === 0) return String(prng.below(10_000));
    if (dice === 1) return `${this.pick(NOUNS)}-${this.hex(8)}`;
    if (dice === 2) return this.pick(["true", "false", "info", "eu-central-1", "30s"]);
    return `http://${this.service()}.${this.team()}.svc.cluster.local:${8000 + prng.below(999)}`;
  }

  hex(length: number): string {
    let text = "";
    while (text.length < length) text += (2 ** 24 + this.prng.below(2 ** 24)).toString(16).slice(1);
    return text.slice(0, length);
  }

  uid(): string {
    return [8, 4, 4, 4, 12].map((length) => this.hex(length)).join("-");
  }

  /** Lines of "key: value" with indents, as configurations have them. */
  configuration(length: number): string {
    let text = "";
    while (text.length < length) {
      const indent = "        ".slice(2 * this.prng.below(5));
      const isText = this.prng.below(2) === 0;
      const value = isText ? `${this.pick(WORDS)} ${this.pick(WORDS)}` : this.value();
      text += `${indent}${this.pick(NOUNS)}_${this.pick(WORDS)}: ${value}\n`;
    }
    return text.slice(0, length);
  }
}
