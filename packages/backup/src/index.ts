export type { ListedObject, ListOptions, S3Options, Target } from "./target/target.js";
