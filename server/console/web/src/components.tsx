// The building blocks that all pages share.
import type { ComponentChildren as Children, VNode } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { type Query, refresh, type Session } from "./api";
import { type Bytes, escapeBytes, NO_BYTES, unescapeBytes } from "./bytes";
import { keyText } from "./format";
import { type Params, separator } from "./route";

export interface PageProps {
  params: Params;
  session: Session;
}

export function Card({ title, actions, children }: { title: Children; actions?: Children; children: Children }): VNode {
  return (
    <section class="card">
      <header>
        <h2>{title}</h2>
        <div class="row">{actions}</div>
      </header>
      {children}
    </section>
  );
}

export function Empty({ title, children }: { title: string; children?: Children }): VNode {
  return (
    <div class="empty">
      <strong>{title}</strong>
      <div>{children}</div>
    </div>
  );
}

export function Loaded<T>({ query: { data, error }, children }: { query: Query<T>; children: (data: T) => Children }): VNode {
  if (data !== undefined)
    return (
      <>
        {error?.kind === "unavailable" && <p class="notice warn">Not up to date: {error.message}.</p>}
        {children(data)}
      </>
    );
  if (!error)
    return (
      <div class="empty" aria-busy="true">
        Loading…
      </div>
    );
  if (error.kind === "forbidden") return <Empty title="Permission denied">Ask an administrator for a role that may read this.</Empty>;
  return <Empty title="Cannot load this">{error.message}</Empty>;
}

/** A heading that starts with ">" marks a column of numbers. */
export function Table({ columns, rows, empty }: { columns: string[]; rows?: Children[][]; empty?: VNode }): VNode {
  if (!rows?.length && empty) return empty;
  const align = (i: number): string => (columns[i]?.startsWith(">") ? "number" : "");
  return (
    <table>
      <thead>
        <tr>
          {columns.map((name, i) => (
            <th key={name} class={align(i)}>
              {name.replace(">", "")}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows?.map((row, r) => (
          <tr key={r}>
            {row.map((cell, i) => (
              <td key={i} class={align(i)}>
                {cell}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function Tabs<T extends string>({ names, current, href }: { names: readonly T[]; current: T; href: (name: T) => string }): VNode {
  return (
    <span class="tabs">
      {names.map((name) => (
        <a key={name} href={href(name)} aria-current={name === current}>
          {name}
        </a>
      ))}
    </span>
  );
}

export function Breadcrumbs({ prefix, href }: { prefix: Bytes; href: (prefix: Bytes) => string }): VNode {
  const ends = [0];
  for (let at = 0; at < prefix.length; ends.push(at)) at = prefix.indexOf(separator(), Math.max(at, 1)) + 1 || prefix.length;
  return (
    <span class="crumbs">
      <a href={href(NO_BYTES)}>All keys</a>
      {ends
        .slice(1)
        .map((end, i) => (
          <a key={end} class="key" href={href(prefix.slice(0, end))}>
            {keyText(prefix.slice(ends[i], end))}
          </a>
        ))
        .slice(-20)}
    </span>
  );
}

export function SeparatorMenu(): VNode {
  const choose = (chosen: string): void => {
    localStorage.setItem("separator", chosen);
    refresh();
  };
  return (
    <select
      aria-label="Separator"
      title="The character that ends a folder"
      value={separator()}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      {Array.from("/:.-_|\\", (one) => (
        <option key={one} value={one}>{`a${one}b`}</option>
      ))}
    </select>
  );
}

export const clusterText = ({ cluster_id, replication_role: role }: Session): string => `${role ? `${role} ` : ""}cluster ${cluster_id}`;

export function Pager({ from, next, href }: { from?: string; next?: string; href: (from?: string) => string }): VNode | null {
  return from || next ? (
    <footer class="row">
      {from && (
        <a class="button" href={href()}>
          First page
        </a>
      )}
      {next && (
        <a class="button" href={href(next)}>
          Next page
        </a>
      )}
    </footer>
  ) : null;
}

export const fieldOf = (event: Event, name: string): string => String(new FormData(event.target as HTMLFormElement).get(name));

export function Search({ label, value = NO_BYTES, href }: { label: string; value?: Bytes; href: (text: Bytes) => string }): VNode {
  const submit = (event: Event): void => {
    event.preventDefault();
    location.hash = href(unescapeBytes(fieldOf(event, "text")));
  };
  // Live updates must not reset what the user is typing.
  const input = useMemo(
    () => <input type="search" name="text" aria-label={label} placeholder={label} value={escapeBytes(value)} />,
    [label, value],
  );
  return (
    <form class="search" onSubmit={submit}>
      {input}
      <button type="submit">Search</button>
    </form>
  );
}

/** `onCancel` runs when the user presses Escape. The dialog stays open until it is unmounted. */
export function Dialog({ title, onCancel, children }: { title: string; onCancel?: () => void; children: Children }): VNode {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  const closed = (): void => {
    if (!ref.current?.isConnected) return;
    ref.current.showModal();
    onCancel?.();
  };
  return (
    <dialog ref={ref} aria-label={title} onClose={closed}>
      <h2>{title}</h2>
      {children}
    </dialog>
  );
}

export const badge = (text: string, level = ""): VNode => <span class={`badge ${level}`}>{text}</span>;
export const keyAnchor = (key: Bytes, href: string): VNode => (
  <a class="key" href={href}>
    {keyText(key)}
  </a>
);
export const code = (text: string): VNode => <span class="key">{text}</span>;
export const meter = (text: string, share: number, level = ""): VNode => (
  <>
    {text}
    <progress class={level} aria-label={text} value={share || 0} />
  </>
);
