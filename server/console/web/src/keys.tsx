// The keys page: one level of the tree, or search results, beside the selected key.
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { type KeyGroup, type KeyList, useCall } from "./api";
import { fromBase64, NO_BYTES, toBase64 } from "./bytes";
import { RecentChanges } from "./changes";
import { Breadcrumbs, badge, Card, Empty, Loaded, type PageProps, Pager, Search, SeparatorMenu } from "./components";
import { ChangeDialog } from "./edit";
import { keyText, leaseId, plural, size } from "./format";
import { KeyDetails } from "./key_details";
import { link, separator } from "./route";

function moveFocus(event: KeyboardEvent): void {
  const row = event.currentTarget as HTMLElement;
  const next = {
    ArrowDown: row.nextElementSibling,
    ArrowUp: row.previousElementSibling,
    ArrowRight: document.querySelector(".details :is(a, button)"),
  }[event.key];
  if (!(next instanceof HTMLElement) || event.altKey) return;
  event.preventDefault();
  next.focus();
}

export function KeysPage({ params, session }: PageProps): VNode {
  const { prefix = NO_BYTES, from = NO_BYTES, search = NO_BYTES, deleted, key } = params;
  const lease = params.lease?.match(/^-?\d+$/)?.[0];
  const filtered = search || lease;
  const [creating, setCreating] = useState(false);
  const query = useCall<KeyList>(
    "fairleadpb.Browse/List",
    {
      prefix: toBase64(prefix),
      from: toBase64(from),
      contains: toBase64(search),
      lease,
      separator: btoa(separator()),
      include_deleted: !!deleted,
    },
    filtered ? 20 : 2,
  );
  const row = (entry: KeyGroup): VNode => {
    const name = fromBase64(entry.key);
    return (
      <a
        key={name}
        class={entry.folder ? "folder" : ""}
        aria-current={!entry.folder && name === key}
        onKeyDown={moveFocus}
        href={link("keys", entry.folder ? { prefix: name } : { prefix, from, search, deleted, lease, key: name })}
      >
        <span class="key">{keyText(name.slice(prefix.length) || name)}</span>
        {entry.keys ? (
          <small>{entry.folder ? `${plural(entry.keys, "key")} ›` : size(Number(entry.bytes) - name.length)}</small>
        ) : (
          badge("deleted", "fail")
        )}
      </a>
    );
  };
  return (
    <div class="split">
      <Card
        title={<Breadcrumbs prefix={prefix} href={(to) => link("keys", { prefix: to })} />}
        actions={
          <>
            <SeparatorMenu />
            <a class="button" href={link("keys", { prefix, changes: "1" })}>
              Changes
            </a>
            {session.writable ? (
              <button type="button" onClick={() => setCreating(true)}>
                New key
              </button>
            ) : (
              badge("read-only")
            )}
          </>
        }
      >
        <Search label="Key name contains…" value={search} href={(text) => link("keys", { prefix, lease, deleted, search: text })} />
        {search && (
          <label class="row">
            <input
              type="checkbox"
              checked={!!deleted}
              onChange={() => location.assign(link("keys", { prefix, lease, search, deleted: deleted ? "" : "1" }))}
            />
            Include deleted keys
          </label>
        )}
        {lease && <p class="notice accent">Only keys of lease {leaseId(lease)}</p>}
        <Loaded query={query}>
          {({ entries, next }) => (
            <>
              {entries ? (
                <div class="list">{entries.map(row)}</div>
              ) : (
                <Empty title={filtered ? "No matching keys" : "No keys here"}>
                  {!session.admin
                    ? "You see only the keys that your roles may read."
                    : filtered
                      ? "The search covers key names, not values."
                      : "New keys appear as they are written."}
                </Empty>
              )}
              <Pager from={from} next={fromBase64(next)} href={(to) => link("keys", { ...params, from: to })} />
            </>
          )}
        </Loaded>
      </Card>
      <div class="details">
        {key ? (
          <KeyDetails key={key} name={key} params={params} session={session} />
        ) : params.changes ? (
          <RecentChanges params={params} session={session} />
        ) : (
          <div class="card">
            <Empty title="No key selected">Select a key to see its value and history. Press / to search.</Empty>
          </div>
        )}
      </div>
      {creating && <ChangeDialog change={{ action: "Create", key: prefix }} session={session} onClose={() => setCreating(false)} />}
    </div>
  );
}
