/** For `node --import little-memory.mjs`: a member takes the budgets of a container with 256 MiB. */
process.constrainedMemory = () => 256 * 1024 ** 2;
