#!/usr/bin/env node
import { disownStamp, isBundled } from "../../scripts/package/state.mjs";

if (!isBundled()) disownStamp();
await import(isBundled() ? "../../dist/bin/kvorum-bench.cjs" : "../src/main.ts");
