export { reservePort, reserveUrl } from "./reserve-port.js";
