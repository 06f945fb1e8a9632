import { BackendError, type ScanBatch } from "../../port/port.ts";
import { CheckedBuilder } from "../../shared/checksum/checked-builder.ts";
import { CHECKSUM_BYTES, readUint32 } from "../../shared/checksum/record-checksum.ts";
import { BatchMemory } from "../../shared/scan/batch-memory.ts";
import { PackedBatch } from "../../shared/scan/packed-batch.ts";
import { corruptStream, type RecordBlock } from "./format.ts";

/**
 * Decompresses and verifies revisions that arrive in their stored encoding. The index needs the
 * plain values; the engine can store the received bytes.
 */
export class Unsealer {
  readonly #memory = new BatchMemory();
  readonly #builder = new CheckedBuilder({ file: "", bucket: "key", memory: this.#memory });

  /** @throws BackendError "FORMAT"; what `loadZstd` and `Zstd` throw */
  unseal(sealed: ScanBatch): RecordBlock {
    const { packed, values } = this.#checked(sealed);
    const compressed = sealed.values.map((stored, i) =>
      stored.length - CHECKSUM_BYTES < values[i]!.length ? stored : undefined,
    );
    const recycle = (): void => this.#memory.give([packed.bytes.buffer as ArrayBuffer]);
    return { bucket: "key", keys: sealed.keys, values, compressed, packed: { ...packed, recycle } };
  }

  #checked({ keys, values }: ScanBatch): PackedBatch {
    try {
      for (const [i, stored] of values.entries()) {
        const end = stored.length - CHECKSUM_BYTES;
        if (end < 0) throw corruptStream("a stored value has no checksum");
        this.#builder.addParts(keys[i]!, stored.subarray(0, end), readUint32(stored, end));
      }
      return new PackedBatch(this.#builder.take());
    } catch (error) {
      // "CORRUPT" would blame this member's store.
      const isCorruption = error instanceof BackendError && error.code === "CORRUPT";
      throw isCorruption ? corruptStream("a stored value does not fit its checksum") : error;
    }
  }
}
