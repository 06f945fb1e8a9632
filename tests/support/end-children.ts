import { afterAll } from "vitest";
import { endChildren } from "./children.js";

// A suite whose `beforeAll` fails has no handle of what it had started until then.
afterAll(endChildren);
