// The audit page: the lines of all members' audit logs, newest first.
import type { ComponentChildren, VNode } from "preact";
import { useMemo } from "preact/hooks";
import { useCall } from "./api";
import { type Bytes, escapeBytes, fromBase64, NO_BYTES, toBase64, toBytes, toText, unescapeBytes } from "./bytes";
import { badge, Card, code, Empty, fieldOf, keyAnchor, Loaded, type PageProps, Pager, Table } from "./components";
import { count, keyText, num, rangeText } from "./format";
import { keyLink, link, type Params } from "./route";

const RESULTS: Record<string, string> = { ok: "ok", denied: "fail", failed: "warn", unknown: "warn" };
const DETAILS = ["name", "role", "permission", "key", "range_end", "prefix", "id", "new_id", "lease", "ttl", "peer_urls"];
const MORE_DETAILS = ["action", "alarm", "at_revision", "path", "status", "dropped_lines", "error"];
const KEYS_SHOWN = 5;

interface Audit {
  lines?: { member: string; json: string; copies: string }[];
  logs?: { member: string; oldest_time?: string; problem?: string }[];
  next?: string;
}
/** docs/formats/audit-log.md specifies the fields. */
interface Line {
  time: string;
  first_time?: string;
  count?: number;
  result?: string;
  keys?: Record<string, unknown>[];
  [field: string]: unknown;
}

function bytesOf(object: Record<string, unknown>, name: string): Bytes {
  const exact = object[`${name}_base64`];
  return typeof exact === "string" ? fromBase64(exact) : toBytes(String(object[name] ?? ""));
}

const localTime = (time = ""): VNode => <time dateTime={time}>{new Date(time).toLocaleString()}</time>;

function details(line: Line, copies: number): ComponentChildren {
  const { keys = [] } = line;
  return (
    <>
      {line.count && (
        <div>
          {count(line.count)} times since {localTime(line.first_time)}. The last one:
        </div>
      )}
      {copies > 1 && <div>{count(copies)} times:</div>}
      {keys.slice(0, KEYS_SHOWN).map((entry, i) => {
        const [key, end] = [bytesOf(entry, "key"), bytesOf(entry, "range_end")];
        return (
          <div key={i}>
            {bytesOf(entry, "op")} {end ? code(rangeText(key, end)) : keyAnchor(key, keyLink(key))}
          </div>
        );
      })}
      {keys.length > KEYS_SHOWN && <small>and more keys</small>}
      {[...DETAILS, ...MORE_DETAILS]
        .filter((name) => name in line)
        .map((name) => (
          <div key={name}>
            <small>{name}</small> {code(keyText(bytesOf(line, name)))}
          </div>
        ))}
    </>
  );
}

function row({ member, json, copies }: NonNullable<Audit["lines"]>[number]): ComponentChildren[] {
  const line: Line = JSON.parse(json);
  const text = (name: string): string => keyText(bytesOf(line, name));
  return [
    localTime(line.time),
    member,
    code(text("user")),
    code(text("address")),
    text("operation"),
    line.result ? badge(line.result, RESULTS[line.result]) : "",
    text("revision"),
    details(line, num(copies)),
  ];
}

function Filters({ params }: { params: Params }): VNode {
  const { prefix = NO_BYTES, user = NO_BYTES, result = "", since = "", until = "" } = params;
  const submit = (event: Event): void => {
    event.preventDefault();
    const fields = ["prefix", "user", "result", "since", "until"].map((name) => [name, unescapeBytes(fieldOf(event, name))]);
    location.hash = link("audit", Object.fromEntries(fields));
  };
  // Live updates must not reset what the user is typing.
  return useMemo(
    () => (
      <form class="filters" onSubmit={submit}>
        <label>
          Key prefix
          <input type="search" name="prefix" value={escapeBytes(prefix)} />
        </label>
        <label>
          User
          <input name="user" value={escapeBytes(user)} />
        </label>
        <label>
          Result
          <select name="result" value={result}>
            <option value="">any</option>
            {Object.keys(RESULTS).map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label>
          Since
          <input type="datetime-local" name="since" value={since} />
        </label>
        <label>
          Until
          <input type="datetime-local" name="until" value={until} />
        </label>
        <button type="submit">Search</button>
      </form>
    ),
    [prefix, user, result, since, until],
  );
}

export function AuditPage({ params }: PageProps): VNode {
  const { prefix = NO_BYTES, user = NO_BYTES, result, since = "", until = "", before = NO_BYTES } = params;
  const request = {
    prefix: toBase64(prefix),
    user: toBase64(user),
    result,
    since_unix_ms: Date.parse(since) || undefined,
    until_unix_ms: Date.parse(until) || undefined,
    before: toText(before),
    limit: 50,
    search_ms: 10_000,
  };
  const query = useCall<Audit>("fairleadpb.Diagnostics/Audit", request, 0);
  return (
    <Card title="Audit log">
      <Filters params={params} />
      <Loaded query={query}>
        {({ lines, logs = [], next }) => (
          <>
            {logs
              .filter(({ problem }) => problem)
              .map(({ member, problem }) => (
                <p key={member} class="notice warn">
                  The log of {member} was not searched completely: {problem}.
                </p>
              ))}
            <Table
              columns={["Time", "Member", "User", "Address", "Operation", "Result", ">Revision", "Details"]}
              empty={<Empty title="No line was found" />}
              rows={lines?.map(row)}
            />
            <Pager from={before} next={next && toBytes(next)} href={(from) => link("audit", { ...params, before: from })} />
            <footer class="muted">
              {logs
                .filter(({ oldest_time }) => oldest_time)
                .map(({ member, oldest_time }) => (
                  <div key={member}>
                    The log of {member} reaches back to {localTime(oldest_time)}.
                  </div>
                ))}
            </footer>
          </>
        )}
      </Loaded>
    </Card>
  );
}
