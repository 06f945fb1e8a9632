export { freeMemory } from "@kvorum/base";
