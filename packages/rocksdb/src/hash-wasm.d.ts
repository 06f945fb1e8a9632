/** The library's build of this one hash: its main module has fifteen times the size. */
declare module "hash-wasm/dist/xxhash3.umd.min.js" {
  const build: Pick<typeof import("hash-wasm"), "createXXHash3">;
  export default build;
}
