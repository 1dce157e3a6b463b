// Byte array helpers: UTF-8, joining, comparing and UUID formatting.

const encoder = new TextEncoder();
// Preserve a byte order mark: it is part of the user's data.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const strictDecoder = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true });

/** Encodes text as UTF-8. A lone surrogate becomes U+FFFD. */
export function utf8(text: string): Uint8Array<ArrayBuffer> {
  return encoder.encode(text);
}

/** Like `utf8`, for a long text that is likely to be ASCII. It saves the engine a pass to measure the text. */
export function longUtf8(text: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length);
  const { read, written } = encoder.encodeInto(text, bytes);
  if (read === text.length) return bytes;
  return concat([bytes.subarray(0, written), utf8(text.slice(read))]) as Uint8Array<ArrayBuffer>;
}

/** Decodes UTF-8. Invalid sequences become U+FFFD, as in Go. */
export function text(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** True if the bytes are valid UTF-8. */
export function isUtf8(bytes: Uint8Array): boolean {
  try {
    strictDecoder.decode(bytes);
    return true;
  } catch {
    return false;
  }
}

/** The length of all parts together. */
export function lengthOf(parts: readonly Uint8Array[]): number {
  let length = 0;
  for (const part of parts) length += part.length;
  return length;
}

/** Joins the parts into a new array, or into a given one of their length. */
export function concat(
  parts: readonly Uint8Array[],
  whole: Uint8Array<ArrayBuffer> = new Uint8Array(lengthOf(parts)),
): Uint8Array<ArrayBuffer> {
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** True if both hold the same bytes. Not constant-time, so do not use it for secrets. */
export function equal(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  let i = 0;
  // A restore compares every value with its old one. Views pay off only for long ones.
  if (a.length >= 512) {
    const left = new DataView(a.buffer, a.byteOffset, a.length);
    const right = new DataView(b.buffer, b.byteOffset, b.length);
    for (const end = a.length - 3; i < end; i += 4)
      if (left.getInt32(i, true) !== right.getInt32(i, true)) return false;
  }
  for (; i < a.length; i += 1) if (a[i] !== b[i]) return false;
  return true;
}

/** Formats the first sixteen bytes as 8-4-4-4-12. Like Consul, it does not set the version bits of RFC 9562. */
export function uuid(random16: Uint8Array): string {
  const digits = (random16.length === 16 ? random16 : random16.subarray(0, 16)).toHex();
  return `${digits.slice(0, 8)}-${digits.slice(8, 12)}-${digits.slice(12, 16)}-${digits.slice(16, 20)}-${digits.slice(20)}`;
}

const uuidForm = /^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$/;

/** True for hexadecimal digits in the form 8-4-4-4-12, ignoring case. */
export function isUuid(text: string): boolean {
  return text.length === 36 && uuidForm.test(text);
}
