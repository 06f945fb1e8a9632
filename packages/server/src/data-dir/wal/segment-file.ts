import { cleanUpAfter, type File, type FileSystem } from "@kvorum/base";

export interface NewSegmentOptions {
  readonly fs: FileSystem;
  readonly path: string;
  readonly segmentBytes: number;
  /** Writes resolve only when they survive power loss. */
  readonly isDurable: boolean;
  /** Allocates disk space for the file, which is still empty. */
  readonly allocate: (file: File) => Promise<void>;
}

/**
 * Creates a file that reads as `segmentBytes` zeros.
 * @returns the open file, its size and content synced; the name is not
 */
export async function createSegmentFile(options: NewSegmentOptions): Promise<File> {
  const { fs, path, segmentBytes, isDurable, allocate } = options;
  const file = await fs.open(path, isDurable ? "create-durable" : "create");
  try {
    await allocate(file);
    await file.truncate(segmentBytes);
    if (isDurable) await file.sync();
    return file;
  } catch (error) {
    await file.close();
    throw await cleanUpAfter(error, () => fs.remove(path));
  }
}

/** Writes zeros over `[start, end)`, in one write. */
export function fillWithZeros(file: File, start: number, end: number): Promise<void> {
  return file.write(Buffer.alloc(end - start), start);
}
