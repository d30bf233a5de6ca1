// Converts keys and numbers to text.
import { type Bytes, escapeBytes } from "./bytes";

/** The API sends 64-bit integers as strings, and omits zeros. */
export type Numeric = string | number | undefined;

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
