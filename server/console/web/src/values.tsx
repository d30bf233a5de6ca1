// Shows a value, or the difference between two values, in one of several formats.
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { Bytes } from "./bytes";
import { Empty } from "./components";
import { diffLines, type Format, renderValue } from "./render";

const SHOWN_CHARACTERS_MAX = 300_000;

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
      {text.length > SHOWN_CHARACTERS_MAX && <p class="notice warn">Only the beginning is shown. Select Download for the whole value.</p>}
    </>
  );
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
