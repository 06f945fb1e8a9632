export { reservePort as lastingPort } from "@kvorum/base/testing";
