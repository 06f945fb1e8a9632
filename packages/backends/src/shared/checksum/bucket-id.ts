import type { Bucket } from "../../port/port.ts";

/**
 * The number that stands for a bucket in stored bytes: the prefix of a LevelDB key and the first
 * byte under every checksum. It is a format: never renumber, only add.
 */
export const BUCKET_IDS: Readonly<Record<Bucket, number>> = {
  alarm: 1,
  auth: 2,
  authRoles: 3,
  authUsers: 4,
  cluster: 5,
  key: 6,
  lease: 7,
  members: 8,
  members_removed: 9,
  meta: 10,
};

/** By their numbers. */
export const BUCKET_NAMES: readonly (Bucket | undefined)[] = Object.entries(BUCKET_IDS).reduce(
  (names, [bucket, id]) => {
    names[id] = bucket as Bucket;
    return names;
  },
  [] as (Bucket | undefined)[],
);
