// The engine in memory, which only estimates its size.
import { createMemoryEngine } from "@kvorum/backends";

const memory = createMemoryEngine();

export const engine = {
  ...memory,
  name: "estimating",
  async open(options) {
    const backend = await memory.open(options);
    backend.stat = () => ({ sizeBytes: 4096.25, sizeInUseBytes: 1000.75 });
    return backend;
  },
};
