/** The way back to etcd, for kvorumutl. */
export { convertToEtcd, type EtcdReport, finishReturn } from "./convert-to-etcd.js";
