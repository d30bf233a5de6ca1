// Keys and values are bytes, and pages show text. The types keep the two apart, and these functions convert them.

/** Each character is one byte, as atob() returns it. */
export type Bytes = { readonly isBytes: true; slice(start?: number, end?: number): Bytes } & string;
/** Any string except Bytes, which would be encoded twice. */
export type Text = string & { readonly isBytes?: never };

export const NO_BYTES = "" as Bytes;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const ESCAPE = /\\x([0-9a-f]{2})/gi;

export const fromBase64 = (text: Text = ""): Bytes => atob(text) as Bytes;
export const toBase64 = (bytes: Bytes): Text => btoa(bytes);
export const toArray = (bytes: Bytes): Uint8Array<ArrayBuffer> => Uint8Array.from(bytes, (byte) => byte.charCodeAt(0));
export const toBytes = (text: Text): Bytes =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("") as Bytes;
export const append = (bytes: Bytes, text: Text): Bytes => (bytes + toBytes(text)) as Bytes;
export const hexByte = (byte: string): Text => byte.charCodeAt(0).toString(16).padStart(2, "0");

/** Returns undefined unless the bytes are valid UTF-8. */
export function toText(bytes: Bytes): Text | undefined {
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return undefined;
  }
}

/** Like toText(), but also returns undefined for control characters other than tabs and line endings. */
export const toPrintableText = (bytes: Bytes): Text | undefined => (/[^\t\r\n -~\x80-\xff]/.test(bytes) ? undefined : toText(bytes));

/** Writes invalid UTF-8 and invisible characters as \xNN, except for the characters in `keep`. */
export function escapeBytes(bytes: Bytes, keep = ""): Text {
  return bytes.replace(/[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]|\\(?=[xX])/g, (sequence) => {
    if (keep.includes(sequence)) return sequence;
    const text = sequence.length > 1 && toText(sequence as Bytes);
    return text && !/[\p{C}\p{Z}]/u.test(text) ? text : Array.from(sequence, (byte) => `\\x${hexByte(byte)}`).join("");
  });
}

const byteOf = (_: string, digits: string): string => String.fromCharCode(Number.parseInt(digits, 16));
export const unescapeBytes = (text: Text): Bytes => toBytes(text).replace(ESCAPE, byteOf) as Bytes;
export const percentDecode = (text: Text): Bytes => toBytes(text).replace(/%([0-9a-f]{2})/gi, byteOf) as Bytes;

/** Returns the escapes that a user has added. They may have been meant as text, as in D:\x86. */
export function addedEscapes(before: Text, after: Text): Text[] {
  const count = (text: Text, sequence: string): number => text.split(sequence).length;
  return [...new Set(after.match(ESCAPE))].filter((one) => one.toLowerCase() !== "\\x5c" && count(after, one) > count(before, one));
}
