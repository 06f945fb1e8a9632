/** One tag-length-value element of DER (ITU-T X.690). */
export interface DerElement {
  readonly tag: number;
  /** A view of the bytes that were read. */
  readonly content: Buffer;
  /** Where the next element begins. */
  readonly end: number;
}

export const DerTag = {
  INTEGER: 0x02,
  BIT_STRING: 0x03,
  OCTET_STRING: 0x04,
  UTC_TIME: 0x17,
  GENERALIZED_TIME: 0x18,
  SEQUENCE: 0x30,
} as const;

const LENGTH_BYTES_MAX = 4;

/** The element that begins at `at`; undefined if it is truncated or has no definite length. */
export function readDer(bytes: Buffer, at = 0): DerElement | undefined {
  const tag = bytes[at];
  const first = bytes[at + 1];
  if (tag === undefined || first === undefined) return undefined;
  let start = at + 2;
  let length = first;
  if (first >= 0x80) {
    const lengthBytes = first & 0x7f;
    if (lengthBytes === 0 || lengthBytes > LENGTH_BYTES_MAX) return undefined;
    if (start + lengthBytes > bytes.length) return undefined;
    length = bytes.readUIntBE(start, lengthBytes);
    start += lengthBytes;
  }
  if (start + length > bytes.length) return undefined;
  return { tag, content: bytes.subarray(start, start + length), end: start + length };
}

/** The elements inside a SEQUENCE, a SET or an explicit tag; undefined if any is malformed. */
export function derChildren(parent: DerElement | undefined): DerElement[] | undefined {
  if (parent === undefined) return undefined;
  const children: DerElement[] = [];
  for (let at = 0; at < parent.content.length;) {
    const child = readDer(parent.content, at);
    if (child === undefined) return undefined;
    children.push(child);
    at = child.end;
  }
  return children;
}
