// Shows a value, or the difference between two values, in one of several formats.
import { structuredPatch } from "diff";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { parse, stringify } from "yaml";
import { Empty } from "./components";
import { type Bytes, escapeBytes, hexByte, toText } from "./format";
import { decodeObject } from "./kubernetes";

export type Format = "Kubernetes" | "JSON" | "YAML" | "Text" | "Hex";

const SHOWN_CHARACTERS_MAX = 300_000;
const toYaml = (value: unknown): string => stringify(value, { lineWidth: 0 });

function attempt<T>(convert: () => T): T | undefined {
  try {
    return convert();
  } catch {
    return undefined;
  }
}

/** Returns undefined if a text area would hide or change some of the bytes, as it does with carriage returns. */
export function editableText(value: Bytes): string | undefined {
  return /[^\t\n -~\x80-\xff]/.test(value) ? undefined : toText(value);
}

/** Returns the formats that suit a value, the best one first. */
export function formatsOf(value: Bytes): Format[] {
  if (attempt(() => decodeObject(value))) return ["Kubernetes", "Text", "Hex"];
  const text = editableText(value.replaceAll("\r", ""));
  if (text === undefined) return ["Hex", "Text"];
  return /^\s*[[{]/.test(text) && attempt(() => JSON.parse(text)) ? ["JSON", "YAML", "Text", "Hex"] : ["Text", "Hex"];
}

// JSON.parse() would round large integers and drop duplicate names.
function indentJson(text: string): string {
  let depth = 0;
  const newline = (): string => `\n${"  ".repeat(Math.min(depth, 40))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") depth++;
    if (token === "{" || token === "[" || token === ",") return token + newline();
    if (token !== "}" && token !== "]") return token === ":" ? ": " : token.trim();
    depth--;
    return newline() + token;
  });
}

function hexDump(value: Bytes): string {
  return value.replace(
    /.{1,16}/gs,
    (line, offset: number) =>
      `${offset.toString(16).padStart(6, "0")}  ${Array.from(line, hexByte).join(" ").padEnd(47)}  ${line.replace(/[^ -~]/g, ".")}\n`,
  );
}

function renderValue(value: Bytes, format: Format): string {
  const text = (): string => escapeBytes(value, "\n\t\\");
  const converters = {
    Kubernetes: () => toYaml(decodeObject(value)),
    JSON: () => indentJson(toText(value) ?? ""),
    YAML: () => toYaml(parse(toText(value) ?? "", { intAsBigInt: true, uniqueKeys: false })),
    Hex: () => hexDump(value),
    Text: text,
  };
  return (formatsOf(value).includes(format) && attempt(converters[format])) || text();
}

export function Value({ value, format }: { value: Bytes; format: Format }): VNode {
  const text = useMemo(() => renderValue(value, format), [value, format]);
  if (!value) return <Empty title="The value is empty" />;
  // Every second part is the name of a field.
  const parts = text.slice(0, SHOWN_CHARACTERS_MAX).split(/^([ -]{0,80}[\w"][^\s:]{0,200}:)(?=\s)/m);
  return (
    <>
      <pre>
        {parts.map((part, i) =>
          i % 2 && i < 4000 ? (
            <span key={i} class="line0">
              {part}
            </span>
          ) : (
            part
          ),
        )}
      </pre>
      {text.length > SHOWN_CHARACTERS_MAX && (
        <p class="notice warn">Only the beginning is shown. Use fairleadctl get for the whole value.</p>
      )}
    </>
  );
}

function diffLines(before: Bytes, after: Bytes, format: Format): string[] | undefined {
  const linesOf = (value: Bytes): string => value && `${renderValue(value, format)}\n`;
  const patch = structuredPatch("", "", linesOf(before), linesOf(after), "", "", { context: 5, maxEditLength: 2000 });
  const lines = patch?.hunks.flatMap((hunk) => (hunk.newStart > 1 ? [`… line ${hunk.newStart}`, ...hunk.lines] : hunk.lines));
  // Formatting can hide a difference.
  return lines?.length === 0 && format !== "Hex" ? diffLines(before, after, format === "Text" ? "Hex" : "Text") : lines;
}

export function Diff({ before, after, format }: { before: Bytes; after: Bytes; format: Format }): VNode {
  const lines = useMemo(() => diffLines(before, after, format), [before, after, format]);
  if (before === after) return <Empty title="The values are identical" />;
  if (!lines) return <Empty title="Too many differences to show">More than 2,000 lines have changed.</Empty>;
  return (
    <pre>
      {lines.map((line, i) => (line[0] === "+" ? <ins key={i}>{line}</ins> : line[0] === "-" ? <del key={i}>{line}</del> : `${line}\n`))}
    </pre>
  );
}
