/** The Node of the archive, a long-term release: the package of npm that has it, and its version. */
export const RUNTIME_NAME = `node-linux-${process.arch}`;
export const RUNTIME_VERSION = "26.15.1";
