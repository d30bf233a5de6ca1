// Converts a value to the text of an editor and back, and undoes an earlier change to a value.
import { applyPatch, structuredPatch } from "diff";
import { type Bytes, escapeBytes, type Text, toBytes, toPrintableText, unescapeBytes } from "./bytes";
import { compactJson, indentJson, isJson } from "./json";

export interface Draft {
  text: Text;
  /** How the text stands for the value. A text area turns every line ending into a line feed. */
  encoding: "plain" | "crlf" | "escaped" | "json";
}

export function draftOf(value: Bytes): Draft {
  const text = toPrintableText(value);
  if (text !== undefined && !text.includes("\r")) return { text, encoding: "plain" };
  if (text !== undefined && !/\r(?!\n)|(^|[^\r])\n/.test(text)) return { text: text.replaceAll("\r", ""), encoding: "crlf" };
  return { text: escapeBytes(value, "\n"), encoding: "escaped" };
}

/** Returns undefined unless the value is JSON on a single line. */
export function formattedDraftOf(value: Bytes): Draft | undefined {
  const text = toPrintableText(value);
  return text !== undefined && !/[\r\n]/.test(text) && isJson(text) ? { text: indentJson(text), encoding: "json" } : undefined;
}

export function bytesOf({ text, encoding }: Draft): Bytes {
  if (encoding === "escaped") return unescapeBytes(text);
  if (encoding === "crlf") return toBytes(text.replace(/\r?\n/g, "\r\n"));
  return toBytes(encoding === "json" && isJson(text) ? compactJson(text) : text);
}

/** Takes the change from `before` to `after` out of `current`. Returns undefined if later changes are in the way. */
export function undoChange(before: Bytes, after: Bytes, current: Bytes): Bytes | undefined {
  if (current === after) return before;
  const [from, to, now] = [after, before, current].map((value) => formattedDraftOf(value) ?? draftOf(value)) as [Draft, Draft, Draft];
  if (now.encoding === "escaped" || from.encoding !== now.encoding || to.encoding !== now.encoding) return undefined;
  // Less context is tried only if it leaves one place where each part of the change fits.
  for (const context of [3, 1, 0]) {
    const patch = structuredPatch("", "", `${from.text}\n`, `${to.text}\n`, "", "", { context, maxEditLength: 2000 });
    const fitsOnce = (lines: string[]): boolean => {
      const old = lines.filter((line) => line[0] !== "+").map((line) => line.slice(1));
      return old.length > 0 && `\n${now.text}\n`.split(`\n${old.join("\n")}\n`).length === 2;
    };
    const text = patch?.hunks.every(({ lines }) => fitsOnce(lines)) && applyPatch(`${now.text}\n`, patch);
    if (text && (now.encoding !== "json" || isJson(text))) return bytesOf({ ...now, text: text.slice(0, -1) });
  }
  return undefined;
}
