// Converts bytes and numbers to text.

/** A key or a value. Each character is one byte, as atob() returns it. */
export type Bytes = string;
/** The API sends 64-bit integers as strings, and omits zeros. */
export type Numeric = string | number | undefined;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const fromBase64 = (text = ""): Bytes => atob(text);
export const toBytes = (text: string): Bytes => Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
export const hexByte = (byte: Bytes): string => byte.charCodeAt(0).toString(16).padStart(2, "0");

/** Returns undefined unless the bytes are valid UTF-8. */
export function toText(bytes: Bytes): string | undefined {
  try {
    return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
  } catch {
    return undefined;
  }
}

/** Writes invalid UTF-8 and invisible characters as \xNN, except for the characters in `keep`. */
export function escapeBytes(bytes: Bytes, keep = ""): string {
  return bytes.replace(/[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]|\\(?=x)/g, (sequence) => {
    if (keep.includes(sequence)) return sequence;
    const text = sequence.length > 1 && toText(sequence);
    return text && !/[\p{C}\p{Z}]/u.test(text) ? text : Array.from(sequence, (byte) => `\\x${hexByte(byte)}`).join("");
  });
}

const byteOf = (_: string, digits: string): Bytes => String.fromCharCode(Number.parseInt(digits, 16));
export const unescapeBytes = (text: string): Bytes => toBytes(text).replace(/\\x([0-9a-f]{2})/gi, byteOf);
export const percentDecode = (text: string): Bytes => toBytes(text).replace(/%([0-9a-f]{2})/gi, byteOf);
export const keyText = (key: Bytes): string => escapeBytes(key.slice(0, 400)).replace(/ $/, "\\x20") + (key.length > 400 ? "…" : "");

/** Describes an etcd key range. */
export function rangeText(key: Bytes, end: Bytes): string {
  if (!end) return keyText(key);
  if (end === "\0") return key <= "\0" ? "all keys" : `${keyText(key)} and all later keys`;
  const isPrefix = end === key.slice(0, -1) + String.fromCharCode(key.charCodeAt(key.length - 1) + 1);
  return isPrefix ? `${keyText(key)} (prefix)` : `${keyText(key)} up to ${keyText(end)}`;
}

export const num = (value: Numeric): number => Number(value ?? 0);
export const count = (value: Numeric): string =>
  num(value).toLocaleString("en", { maximumFractionDigits: num(value) < 1 ? 2 : num(value) < 10 ? 1 : 0 });
export const plural = (value: Numeric, noun: string): string => `${count(value)} ${noun}${num(value) === 1 ? "" : "s"}`;
export const leaseId = (id: string): string => BigInt(id).toString(16);

export function size(bytes: Numeric): string {
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(1, num(bytes))) / 10));
  return `${count(num(bytes) / 1024 ** unit)} ${["B", "KiB", "MiB", "GiB", "TiB"][unit]}`;
}

export function duration(seconds: number): string {
  if (seconds > 0 && seconds < 1) return `${count(seconds * 1000)} ms`;
  if (seconds < 120) return `${count(seconds)} s`;
  return seconds < 7200 ? `${count(seconds / 60)} min` : `${count(seconds / 3600)} h`;
}
