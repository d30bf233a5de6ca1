// Turns a value, or the difference between two values, into text in one of several formats.
import { structuredPatch } from "diff";
import { parse, stringify } from "yaml";
import { type Bytes, escapeBytes, hexByte, type Text, toPrintableText, toText } from "./bytes";
import { indentJson, isJson } from "./json";
import { decodeObject } from "./kubernetes";

export type Format = "Kubernetes" | "JSON" | "YAML" | "Text" | "Hex";

// Kubernetes reads YAML 1.1, in which NO and off are booleans unless they have quotes.
const toYaml = (value: unknown): Text => stringify(value, { lineWidth: 0, compat: "yaml-1.1" });

function attempt<T>(convert: () => T): T | undefined {
  try {
    return convert();
  } catch {
    return undefined;
  }
}

/** Returns the formats that suit a value, the best one first. */
export function formatsOf(value: Bytes): Format[] {
  if (attempt(() => decodeObject(value))) return ["Kubernetes", "Text", "Hex"];
  const text = toPrintableText(value);
  if (text === undefined) return ["Hex", "Text"];
  return isJson(text) ? ["JSON", "YAML", "Text", "Hex"] : ["Text", "Hex"];
}

function hexDump(value: Bytes): Text {
  return value.replace(
    /.{1,16}/gs,
    (line, offset: number) =>
      `${offset.toString(16).padStart(6, "0")}  ${Array.from(line, hexByte).join(" ").padEnd(47)}  ${line.replace(/[^ -~]/g, ".")}\n`,
  );
}

export function renderValue(value: Bytes, format: Format): Text {
  // In a binary value, the text \x86 must differ from the byte.
  const text = (): Text => escapeBytes(value, toPrintableText(value) === undefined ? "\n\t" : "\n\t\\");
  const converters = {
    Kubernetes: () => toYaml(decodeObject(value)),
    JSON: () => indentJson(toText(value) ?? ""),
    YAML: () => toYaml(parse(toText(value) ?? "", { intAsBigInt: true, uniqueKeys: false })),
    Hex: () => hexDump(value),
    Text: text,
  };
  return (formatsOf(value).includes(format) && attempt(converters[format])) || text();
}

/** Returns undefined if there are too many differences. */
export function diffLines(before: Bytes, after: Bytes, format: Format): Text[] | undefined {
  const linesOf = (value: Bytes): string => (value ? `${renderValue(value, format)}\n` : "");
  const patch = structuredPatch("", "", linesOf(before), linesOf(after), "", "", { context: 5, maxEditLength: 2000 });
  const lines = patch?.hunks.flatMap((hunk) => (hunk.newStart > 1 ? [`… line ${hunk.newStart}`, ...hunk.lines] : hunk.lines));
  // Formatting can hide a difference.
  return lines?.length === 0 && format !== "Hex" ? diffLines(before, after, format === "Text" ? "Hex" : "Text") : lines;
}
