import { Store } from "../../packages/mvcc/src/index.ts";

/** For `node --import misapply.mjs main.js`: stores another value for the key "misapplied". */
const { put } = Store.prototype;
Store.prototype.put = function (request, consumer) {
  const isWrong = String(Buffer.from(request.key)) === "misapplied";
  return put.call(this, isWrong ? { ...request, value: Buffer.from("wrong") } : request, consumer);
};
