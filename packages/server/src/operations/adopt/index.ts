/** The way back to etcd, for kvorumutl. */
export { convertToEtcd, finishReturn } from "./convert-to-etcd.ts";
