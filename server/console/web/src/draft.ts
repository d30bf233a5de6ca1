// Converts a value to the text of an editor and back, and undoes an earlier change to a value.
import { diffArrays } from "diff";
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

/** Replaces the lines from `start` up to `end`. */
interface Edit {
  start: number;
  end: number;
  lines: string[];
}

function editsOf(from: string[], to: string[]): Edit[] | undefined {
  const parts = diffArrays(from, to, { maxEditLength: 2000 });
  const edits: Edit[] = [];
  let at = 0;
  for (const { added, removed, value } of parts ?? []) {
    if ((added || removed) && edits.at(-1)?.end !== at) edits.push({ start: at, end: at, lines: [] });
    if (!added) at += value.length;
    const last = edits.at(-1);
    if (last && added) last.lines = last.lines.concat(value);
    if (last && removed) last.end = at;
  }
  return parts && edits;
}

/** Takes the change from `before` to `after` out of `current`. Returns undefined if later changes are in the way. */
export function undoChange(before: Bytes, after: Bytes, current: Bytes): Bytes | undefined {
  if (current === after) return before;
  const [from, to, now] = [after, before, current].map((value) => formattedDraftOf(value) ?? draftOf(value)) as [Draft, Draft, Draft];
  if (now.encoding === "escaped" || from.encoding !== now.encoding || to.encoding !== now.encoding) return undefined;
  let lines = from.text.split("\n");
  const [undo, later] = [editsOf(lines, to.text.split("\n")), editsOf(lines, now.text.split("\n"))];
  if (!undo || !later) return undefined;

  // As in git, edits of adjacent lines conflict, unless the later one has only changed the values of named fields.
  const nameOf = (line = ""): string | undefined => /^[^:=]*[:=]/.exec(line)?.[0];
  const keepsNames = (edit: Edit): boolean =>
    edit.lines.length === edit.end - edit.start &&
    edit.lines.every((line, i) => nameOf(line) && nameOf(line) === nameOf(lines[edit.start + i]));
  const conflict = (a: Edit, b: Edit): boolean =>
    keepsNames(b) ? a.start < b.end && b.start < a.end : a.start <= b.end && b.start <= a.end;
  if (undo.some((a) => later.some((b) => conflict(a, b)))) return undefined;

  for (const edit of [...undo, ...later].sort((a, b) => b.start - a.start || b.end - a.end))
    lines = lines.slice(0, edit.start).concat(edit.lines, lines.slice(edit.end));
  const text = lines.join("\n");
  return now.encoding === "json" && !isJson(text) ? undefined : bytesOf({ ...now, text });
}
