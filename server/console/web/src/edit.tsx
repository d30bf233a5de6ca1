// Creates, edits, restores and deletes a key. A write succeeds only if the key is still as the user saw it.
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type ApiError, call, type KeyValue, refresh, type Session } from "./api";
import { addedEscapes, type Bytes, escapeBytes, fromBase64, NO_BYTES, toBase64, unescapeBytes } from "./bytes";
import { clusterText, Dialog } from "./components";
import { bytesOf, type Draft, draftOf, formattedDraftOf } from "./draft";
import { keyText } from "./format";
import { formatsOf } from "./render";
import { currentRoute, keyLink, link } from "./route";
import { Diff } from "./values";

const LABELS = {
  plain: "Value",
  crlf: "Value, stored with CRLF line endings",
  json: "Value, stored without white space",
  escaped: "Value, with \\xNN for bytes that are not text",
};

export interface Change {
  action: "Create" | "Edit" | "Undo" | "Restore" | "Delete";
  key: Bytes;
  base?: KeyValue;
  /** Without a value, every action but Create deletes the key. */
  value?: Bytes;
}

export async function readKey(key: Bytes, revision = 0): Promise<KeyValue | undefined> {
  return (await call<{ kvs?: KeyValue[] }>("etcdserverpb.KV/Range", { key: toBase64(key), revision, serializable: true })).kvs?.[0];
}

/** Deletes the key if `value` is undefined. A put keeps the key's lease. */
async function compareAndSwap(name: Bytes, base?: KeyValue, value?: Bytes): Promise<boolean> {
  const key = toBase64(name);
  const { succeeded = false } = await call<{ succeeded?: boolean }>("etcdserverpb.KV/Txn", {
    compare: [{ key, target: "MOD", mod_revision: base?.mod_revision ?? 0 }],
    success: [
      value === undefined ? { request_delete_range: { key } } : { request_put: { key, value: toBase64(value), ignore_lease: !!base } },
    ],
  });
  return succeeded;
}

function failureText({ kind, message }: ApiError): string {
  if (kind === "disconnected" || kind === "unavailable") return `The result is unknown: ${message}. It is safe to try again.`;
  if (message.includes("space exceeded")) return `Nothing was changed: ${message}. The overview and the usage page show what is full.`;
  return `Nothing was changed: ${kind === "login" ? "the session had expired. Try again" : message}.`;
}

export function ChangeDialog({ change, session, onClose }: { change: Change; session: Session; onClose: () => void }): VNode {
  const { action, value: original = NO_BYTES } = change;
  const hasEditor = action === "Create" || action === "Edit";
  const deletes = !hasEditor && change.value === undefined;
  const [initial, setInitial] = useState(() => draftOf(original));
  const [draft, setDraft] = useState(initial);
  const isModified = draft.text !== initial.text;
  const [name, setName] = useState(escapeBytes(change.key));
  const [base, setBase] = useState(change.base);
  const [editing, setEditing] = useState(hasEditor);
  const [busy, setBusy] = useState(false);
  const [problem, setProblem] = useState("");
  const key = unescapeBytes(name);
  const value = (): Bytes => (isModified ? bytesOf(draft) : original);
  const toggleFormatting = (): void => {
    const convert = (bytes: Bytes): Draft => (draft.encoding !== "json" && formattedDraftOf(bytes)) || draftOf(bytes);
    setInitial(convert(original));
    setDraft(convert(value()));
  };

  // Pressing Enter twice must not skip the review.
  const back = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => back.current?.focus(), [editing]);

  const write = async (): Promise<void> => {
    const wanted = deletes ? undefined : value();
    if (!(await compareAndSwap(key, base, wanted))) {
      // An earlier attempt with an unknown result may have succeeded.
      const now = await readKey(key);
      if ((now && fromBase64(now.value)) !== wanted) return reportConflict(now);
    }
    location.hash = action === "Create" ? keyLink(key) : link("keys", { ...currentRoute().params, rev: "", diff: "", before: "" });
    onClose();
  };
  const reportConflict = (now?: KeyValue): void => {
    const cause = `The key was ${now ? "changed" : "deleted"} in the meantime, so nothing was written.`;
    if (action === "Create") setProblem("This key already exists. Choose another name, or edit that key.");
    else if (action === "Delete" || action === "Undo") setProblem(`${cause} Select Cancel to see its new value.`);
    else {
      setBase(now);
      setProblem(`${cause} Review it before you confirm again.`);
    }
  };
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    setProblem("");
    if (editing) return setEditing(false);
    setBusy(true);
    await write().catch((error: ApiError) => setProblem(failureText(error)));
    setBusy(false);
    refresh();
  };
  const dismiss = (): void => {
    if (!isModified) onClose();
    else setProblem("You have unsaved changes. Select Cancel to discard them.");
  };
  const review = (): VNode => {
    if (deletes) return <p>The key will be deleted. You can restore it until the history is compacted.</p>;
    const escapes = [
      ...addedEscapes(escapeBytes(change.key), name),
      ...(draft.encoding === "escaped" ? addedEscapes(initial.text, draft.text) : []),
    ];
    const [before, after] = [fromBase64(base?.value), value()];
    const [was, format = "Text"] = [formatsOf(before)[0], formatsOf(after)[0]];
    return (
      <>
        {(was === "JSON" || was === "Kubernetes") && was !== format && <p class="notice warn">The new value is not valid {was} data.</p>}
        {escapes.length > 0 && (
          <p class="notice warn">
            Each of these is stored as one byte, not as text: {escapes.slice(0, 10).join(", ")}. For a backslash, write \x5c.
          </p>
        )}
        <Diff before={before} after={after} format={was === format ? format : "Text"} />
        {!base && action !== "Create" && <small>The key will be created without a lease.</small>}
      </>
    );
  };
  return (
    <Dialog title={`${action === "Undo" ? "Undo a change to a" : action} key`} onCancel={dismiss}>
      <form onSubmit={submit} data-unsaved={isModified}>
        <small>
          In <strong>{clusterText(session)}</strong>, through {session.member} ({session.client_url})
        </small>
        {editing && action === "Create" ? (
          <label>
            Key
            <input class="key" name="key" required value={name} onInput={(event) => setName(event.currentTarget.value)} />
          </label>
        ) : (
          <p class="key">{keyText(key)}</p>
        )}
        {key.startsWith("/registry/") && (
          <p class="notice warn">This bypasses the validation and admission checks of Kubernetes. Prefer kubectl.</p>
        )}
        {editing ? (
          <>
            <label>
              {LABELS[draft.encoding]}
              <textarea
                rows={14}
                spellcheck={false}
                value={draft.text}
                onInput={(event) => setDraft({ ...draft, text: event.currentTarget.value })}
              />
            </label>
            {(draft.encoding === "json" || formattedDraftOf(value())) && (
              <label class="row">
                <input type="checkbox" checked={draft.encoding === "json"} onChange={toggleFormatting} />
                Format the JSON while editing
              </label>
            )}
          </>
        ) : (
          review()
        )}
        {problem && (
          <p class="notice fail" role="alert">
            {problem}
          </p>
        )}
        <footer class="row">
          <button type="button" onClick={onClose}>
            Cancel
          </button>
          {hasEditor && !editing && (
            <button ref={back} type="button" onClick={() => setEditing(true)}>
              Back
            </button>
          )}
          {/* The second click of a double click must not confirm what the user has not seen. */}
          <button
            type="submit"
            class={deletes ? "primary fail" : "primary"}
            disabled={busy}
            onClick={(event) => event.detail > 1 && event.preventDefault()}
          >
            {editing ? "Review" : `Confirm ${action.toLowerCase()}`}
          </button>
        </footer>
      </form>
    </Dialog>
  );
}
