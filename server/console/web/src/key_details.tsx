// The value and the history of one key.
import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { call, type KeyValue, type Session, useQuery } from "./api";
import { AuthorProblems, authorCells, authorColumns, useAuthors } from "./authors";
import { type Bytes, fromBase64, toArray, toBase64, toPrintableText } from "./bytes";
import { badge, Card, code, Empty, Loaded, Pager, Table, Tabs } from "./components";
import { undoChange } from "./draft";
import { type Change, ChangeDialog, readKey } from "./edit";
import { count, keyText, leaseId, num, size } from "./format";
import { isSecret } from "./kubernetes";
import { formatsOf } from "./render";
import { link, type Params } from "./route";
import { Diff, Value } from "./values";

interface History {
  versions?: { revision: string; deleted?: boolean }[];
  more?: boolean;
  compact_revision?: string;
  writable?: boolean;
}
interface Details {
  history: History;
  newest?: string;
  current?: KeyValue;
  shown?: KeyValue;
  compared?: KeyValue;
}

// Values are loaded again only if the key has changed.
async function loadDetails(name: Bytes, params: Params, previous?: Details): Promise<Details> {
  const historyBefore = (before?: Bytes | number): Promise<History> => call("fairleadpb.Browse/History", { key: toBase64(name), before });
  const latest = await historyBefore();
  const history = params.before ? await historyBefore(params.before) : latest;
  const newest = latest.versions?.[0]?.revision;
  if (previous && previous.newest === newest && previous.history.compact_revision === history.compact_revision)
    return { ...previous, history };
  const readAt = async (revision: number): Promise<KeyValue | undefined> => {
    if (!Number.isSafeInteger(revision) || revision < 1) throw new Error("the URL has an invalid revision");
    const compacted = num(latest.compact_revision);
    const found = await readKey(name, Math.max(revision, compacted));
    if (revision < compacted && (!found || num(found.mod_revision) > revision)) throw new Error(`revision ${revision} has been compacted`);
    return found;
  };
  const current = await readKey(name);
  const shown = params.rev ? await readAt(num(params.rev)) : current;
  return { history, newest, current, shown, compared: params.diff ? await readAt(num(params.diff)) : undefined };
}

function HistoryCard({ details: { history, newest }, params }: { details: Details; params: Params }): VNode {
  const { versions = [] } = history;
  const authors = useAuthors(versions.map(({ revision }) => revision));
  const selected = params.rev ?? newest;
  const to = (text: string, rev?: string, diff?: string): VNode => <a href={link("keys", { ...params, rev, diff })}>{text}</a>;
  return (
    <Card title="History" actions={num(history.compact_revision) > 0 && <small>Compacted at revision {history.compact_revision}</small>}>
      <AuthorProblems found={authors} />
      <Table
        columns={["Revision", "Event", ...authorColumns(authors), "Compare with"]}
        empty={<Empty title="No history" />}
        rows={versions.map(({ revision, deleted }, i) => [
          <span key="revision" class="row">
            {to(revision, revision === newest ? undefined : revision)}
            {revision === selected && badge("shown", "accent")}
          </span>,
          deleted ? badge("delete", "fail") : "put",
          ...authorCells(authors, revision),
          <span key="compare" class="row">
            {versions[i + 1] && to("previous", revision, versions[i + 1]?.revision)}
            {revision !== selected && to("the shown revision", params.rev, revision)}
          </span>,
        ])}
      />
      <Pager
        from={params.before}
        next={history.more ? versions.at(-1)?.revision : undefined}
        href={(before) => link("keys", { ...params, before })}
      />
    </Card>
  );
}

function Contents({ details: { shown, compared }, params }: { details: Details; params: Params }): VNode {
  if (!shown && !compared)
    return (
      <Empty title={params.rev ? "The key did not exist at this revision" : "This key does not exist"}>
        A deleted key can be restored from its history, until that is compacted.
      </Empty>
    );
  const value = fromBase64(shown?.value);
  const formats = formatsOf(value || fromBase64(compared?.value));
  const format = formats.find((name) => name === params.format) ?? formats[0] ?? "Text";
  return (
    <>
      <div class="toolbar">
        <Tabs names={formats} current={format} href={(name) => link("keys", { ...params, format: name })} />
        {shown && (
          <small>
            {size(value.length)} · version {count(shown.version)} · revision {shown.mod_revision} · created at {shown.create_revision}
            {shown.lease && (
              <>
                {" "}
                · lease <a href={link("leases", { from: shown.lease })}>{leaseId(shown.lease)}</a>
              </>
            )}
          </small>
        )}
      </div>
      {params.diff ? <Diff before={fromBase64(compared?.value)} after={value} format={format} /> : <Value value={value} format={format} />}
    </>
  );
}

function download(name: Bytes, value: Bytes): void {
  const anchor = document.createElement("a");
  anchor.href = URL.createObjectURL(new Blob([toArray(value)], { type: "application/octet-stream" }));
  anchor.download =
    name
      .replace(/[^\w.-]+/g, "_")
      .replace(/^[_.]+/, "")
      .slice(-100) || "value";
  anchor.click();
  URL.revokeObjectURL(anchor.href);
}

function CopyButton({ text }: { text: string }): VNode {
  const [label, setLabel] = useState("Copy");
  const copy = (): void => {
    // navigator.clipboard does not exist on pages without TLS.
    const fill = (event: ClipboardEvent): void => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", fill);
    setLabel(document.execCommand("copy") ? "Copied" : "Cannot copy");
    document.removeEventListener("copy", fill);
    setTimeout(() => setLabel("Copy"), 2000);
  };
  return (
    <button type="button" onClick={copy}>
      {label}
    </button>
  );
}

/** Returns what takes the difference between `compared` and `shown` back, if later changes allow it. No value deletes the key. */
function undoOf({ compared, shown, current }: Partial<Details>): { value?: Bytes } | undefined {
  if (shown?.mod_revision === current?.mod_revision) return { value: compared && fromBase64(compared.value) };
  const value = compared && shown && current && undoChange(fromBase64(compared.value), fromBase64(shown.value), fromBase64(current.value));
  return value === undefined ? undefined : { value };
}

export function KeyDetails({ name, params, session }: { name: Bytes; params: Params; session: Session }): VNode {
  const query = useQuery<Details>((previous) => loadDetails(name, params, previous), [params.rev, params.diff, params.before], 1);
  const [revealed, setRevealed] = useState(false);
  const [change, setChange] = useState<Change>();
  const { history, current, shown, compared } = query.data ?? {};
  const secret = [current, shown, compared].some((version) => version && isSecret(name, fromBase64(version.value)));
  const masked = secret && !revealed;
  const isCurrent = shown?.mod_revision === current?.mod_revision;
  const value = fromBase64(shown?.value);
  const text = useMemo(() => toPrintableText(value), [value]);
  const showsChange = !!(compared || shown) && num(params.diff) > 0 && num(params.diff) < (num(params.rev) || Number.POSITIVE_INFINITY);
  const undo = useMemo(() => (showsChange ? undoOf({ compared, shown, current }) : undefined), [showsChange, compared, shown, current]);
  const button = (label: string, action: Change["action"], to?: Bytes): VNode => (
    <button type="button" onClick={() => setChange({ action, key: name, base: current, value: to })}>
      {label}
    </button>
  );
  const undoButton = undo ? (
    button("Undo this change", "Undo", undo.value)
  ) : (
    <button type="button" disabled title="Later changes are in the way. Edit the current value, or restore an older revision.">
      Undo this change
    </button>
  );
  const actions = (
    <>
      {secret && (
        <button type="button" onClick={() => setRevealed(!revealed)}>
          {revealed ? "Hide" : "Reveal"}
        </button>
      )}
      {history && !history.writable && badge("read-only")}
      {shown && !masked && text !== undefined && <CopyButton text={text} />}
      {shown && !masked && (
        <button type="button" onClick={() => download(name, value)}>
          Download
        </button>
      )}
      {history?.writable && showsChange && !masked && undoButton}
      {history?.writable &&
        shown &&
        !masked &&
        (isCurrent ? button("Edit", "Edit", value) : button("Restore this revision", "Restore", value))}
      {history?.writable && shown && isCurrent && button("Delete", "Delete")}
    </>
  );
  return (
    <>
      <Card title={code(keyText(name))} actions={actions}>
        {(params.rev || params.diff) && (
          <p class="notice accent">
            {params.diff ? `Changes from revision ${params.diff} to ${params.rev ?? "now"}` : `The key at revision ${params.rev}`}.{" "}
            <a href={link("keys", { ...params, rev: "", diff: "" })}>Show the current value</a>
          </p>
        )}
        <Loaded query={query}>
          {(details) =>
            masked ? (
              <Empty title="This Kubernetes Secret is hidden">Select Reveal to show it.</Empty>
            ) : (
              <Contents details={details} params={params} />
            )
          }
        </Loaded>
      </Card>
      {query.data && <HistoryCard details={query.data} params={params} />}
      {change && <ChangeDialog change={change} session={session} onClose={() => setChange(undefined)} />}
    </>
  );
}
