export { removeScratch, scratchDirectory } from "@kvorum/base/testing";
