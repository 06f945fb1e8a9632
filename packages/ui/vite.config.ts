import { defineConfig } from "vite";

/**
 * The console as files that any host serves below any folder: all addresses are relative, and no
 * script or style stands in the document. `npx vite` in this folder serves it while it is written;
 * what it asks goes to the member that `KVORUM_UI_HOST` names.
 */
const host = process.env.KVORUM_UI_HOST ?? "http://127.0.0.1:2379";

export default defineConfig(({ command }) => ({
  base: command === "serve" ? "/ui/" : "./",
  build: {
    outDir: "dist-page",
    target: "es2023",
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
  },
  oxc: { jsx: { runtime: "automatic", importSource: "preact" } },
  server: { host: "127.0.0.1", proxy: { "/v3": host, "/ui/api": host } },
}));
