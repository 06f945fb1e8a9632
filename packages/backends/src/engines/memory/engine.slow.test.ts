import { testEngine } from "@kvorum/conformance";
import { test } from "vitest";

testEngine({ engine: "memory", test });
