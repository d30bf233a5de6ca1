// The recent changes below a prefix, including deletions.
import type { VNode } from "preact";
import { useCall } from "./api";
import { AuthorProblems, authorCells, authorColumns, useAuthors } from "./authors";
import { fromBase64, NO_BYTES, toBase64 } from "./bytes";
import { badge, Card, Empty, keyAnchor, Loaded, type PageProps, Pager, Table } from "./components";
import { link } from "./route";

interface Changes {
  changes?: { key: string; revision: string; deleted?: boolean }[];
  more?: boolean;
}

export function RecentChanges({ params, session }: PageProps): VNode {
  const { prefix = NO_BYTES, after, afterKey = NO_BYTES } = params;
  const request = { prefix: toBase64(prefix), after_revision: after?.match(/^\d+$/)?.[0], after_key: toBase64(afterKey) };
  const query = useCall<Changes>("fairleadpb.Browse/Changes", request, 10);
  const { changes = [], more } = query.data ?? {};
  const authors = useAuthors(changes.map(({ revision }) => revision));
  const last = changes.at(-1);
  return (
    <Card title="Recent changes">
      <Loaded query={query}>
        {() => (
          <>
            <AuthorProblems found={authors} />
            <Table
              columns={["Revision", "Event", "Key", ...authorColumns(authors), "Details"]}
              empty={<Empty title="No changes">The list starts at the last compaction.</Empty>}
              rows={changes.map(({ key: encoded, revision, deleted }) => {
                const key = fromBase64(encoded);
                const diff = String(BigInt(revision) - BigInt(1));
                return [
                  revision,
                  deleted ? badge("delete", "fail") : "put",
                  keyAnchor(key.slice(prefix.length) || key, link("keys", { prefix, key })),
                  ...authorCells(authors, revision),
                  <a key="review" href={link("keys", { prefix, key, rev: revision, diff })}>
                    {session.writable ? "Review or undo" : "Review"}
                  </a>,
                ];
              })}
            />
            <Pager
              from={after}
              next={more ? last?.revision : undefined}
              href={(revision) => link("keys", { prefix, changes: "1", after: revision, afterKey: revision && fromBase64(last?.key) })}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}
