#!/usr/bin/env node
import { disownStamp, isAsNewAsBuild } from "../../scripts/package/state.mjs";

if (!isAsNewAsBuild()) disownStamp();
await import("../dist/main.js");
