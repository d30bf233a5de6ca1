// The page of leases, locks and elections.
import type { ComponentChildren, VNode } from "preact";
import { useCall } from "./api";
import { append, fromBase64, NO_BYTES, toBase64, toBytes } from "./bytes";
import { Card, code, Empty, keyAnchor, Loaded, meter, type PageProps, Pager, Search, Table } from "./components";
import { count, duration, keyText, leaseId, num, plural } from "./format";
import { keyLink, link } from "./route";

interface Lease {
  id: string;
  granted_ttl?: string;
  ttl?: string;
  key_count?: string;
  keys?: string[];
}
interface Candidate {
  lease: string;
  create_revision: string;
  value?: string;
}
interface Lock {
  name?: string;
  candidate_count: string;
  candidates: Candidate[];
}
interface Leases {
  leases?: Lease[];
  next?: string;
  locks?: Lock[];
  more_locks?: boolean;
}

function lockRow(lock: Lock): ComponentChildren[] {
  const name = fromBase64(lock.name);
  const [holder, ...waiters] = lock.candidates.map(({ lease, create_revision, value }) => (
    <div key={lease}>
      {value && <strong>{keyText(fromBase64(value))} </strong>}
      {keyAnchor(toBytes(leaseId(lease)), keyLink(append(name, `/${leaseId(lease)}`)))} <small>since revision {create_revision}</small>
    </div>
  ));
  const more = num(lock.candidate_count) - lock.candidates.length;
  return [
    keyAnchor(name || toBytes("/"), link("keys", { prefix: `${name}/` })),
    holder,
    waiters.length ? [waiters, more > 0 && `and ${count(more)} more`] : "nobody",
  ];
}

function leaseRow({ id, granted_ttl, ttl, key_count, keys = [] }: Lease): ComponentChildren[] {
  return [
    code(leaseId(id)),
    num(ttl) < 0 ? "unknown" : meter(`${duration(num(ttl))} of ${duration(num(granted_ttl))}`, num(ttl) / num(granted_ttl)),
    keys.length ? (
      <>
        {keys.map(fromBase64).map((key) => (
          <div key={key}>{keyAnchor(key, keyLink(key))}</div>
        ))}
        {num(key_count) > keys.length && <a href={link("keys", { lease: id })}>Show all {plural(key_count, "key")}</a>}
      </>
    ) : (
      "none"
    ),
  ];
}

export function LeasesPage({ params: { prefix = NO_BYTES, from }, session }: PageProps): VNode {
  const query = useCall<Leases>("fairleadpb.Browse/Leases", { prefix: toBase64(prefix), from }, 5);
  return (
    <>
      <Search label="Filter by key prefix" value={prefix} href={(text) => link("leases", { prefix: text })} />
      <Loaded query={query}>
        {({ leases, next, locks, more_locks }) => (
          <>
            <Card title="Locks and elections">
              <Table
                columns={["Name", "Holder", "Waiting, in order"]}
                rows={locks?.map(lockRow)}
                empty={<Empty title="No locks or elections">Try {code("fairleadctl lock NAME")}.</Empty>}
              />
              {more_locks && <p class="notice accent">There are more. Filter by prefix to see them.</p>}
            </Card>
            <Card title="Leases">
              <Table
                columns={["ID", "Remaining time", "Keys"]}
                rows={leases?.map(leaseRow)}
                empty={
                  <Empty title="No leases">
                    {session.admin ? "A lease deletes its keys when it expires." : "You see only the leases of keys that you may read."}
                  </Empty>
                }
              />
              <Pager from={from} next={next} href={(to) => link("leases", { prefix, from: to })} />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
