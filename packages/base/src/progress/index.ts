/** Progress on a terminal. An entry of its own, so that only its users load the library. */
export { ProgressBar, type Terminal, timeLeftText } from "./progress-bar.js";
