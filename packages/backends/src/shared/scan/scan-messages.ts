import type { Coding, ExpectedRecords, PagesLayout } from "../../port/packed-formats.ts";
import type { Bucket } from "../../port/port.ts";
import type { SentError } from "../errors/sent-error.ts";

type Expected = readonly ExpectedRecords[] | undefined;

export type StreamFormat =
  | { readonly kind: "blocks"; readonly coding: Coding; readonly expected: Expected }
  | { readonly kind: "files" };

/** The requests of a store to its scan thread that get a response. */
export type ViewRequest =
  /** Opens a view; `parameters` is engine-specific. */
  | { readonly kind: "view"; readonly view: number; readonly parameters: unknown }
  /** Ends a view and its scans. */
  | { readonly kind: "closeView"; readonly view: number };

/** The messages that drive a scan. The thread sends its parts as `ScanResponse`s. */
export type ScanRequest =
  /** Begins a scan, which makes one batch and then as many as "more" asks for. */
  | {
      readonly kind: "scan";
      readonly scan: number;
      readonly view: number;
      readonly bucket: Bucket;
      readonly start: Uint8Array | undefined;
      readonly end: Uint8Array | undefined;
    }
  /** Begins to make pages, as a scan whose batches are chunks of them. */
  | {
      readonly kind: "pages";
      readonly scan: number;
      readonly view: number;
      readonly pageSize: number;
      readonly rootPage: number | undefined;
      readonly expected: Expected;
    }
  /** Begins a scan whose batches are chunks of a record stream or a file stream. */
  | (StreamFormat & { readonly scan: number; readonly view: number })
  | {
      readonly kind: "more";
      readonly scan: number;
      readonly batches: number;
      /** Buffers of batches that the reader is done with. */
      readonly memory: readonly ArrayBuffer[];
    }
  /** The reader has abandoned the scan. */
  | { readonly kind: "stop"; readonly scan: number };

export type ScanResponse =
  | {
      readonly kind: "batch";
      readonly scan: number;
      readonly count: number;
      readonly bytes: ArrayBuffer;
      readonly bounds: ArrayBuffer;
    }
  /** The first `length` bytes are a chunk of pages, blocks or pieces. */
  | {
      readonly kind: "chunk";
      readonly scan: number;
      readonly bytes: ArrayBuffer;
      readonly length: number;
    }
  | {
      readonly kind: "end";
      readonly scan: number;
      readonly error?: SentError | undefined;
      /** Set for a scan of pages. */
      readonly layout?: PagesLayout | undefined;
    };
