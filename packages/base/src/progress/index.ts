/** Progress on a terminal. A separate entry point, so that only its users load the library. */
export { ProgressBar, type Terminal } from "./progress-bar.ts";
