// The usage page: a treemap of the keyspace, above this member's activity.
import { hierarchy, treemap } from "d3-hierarchy";
import type { VNode } from "preact";
import { Activity } from "./activity";
import { type KeyGroup, refresh, useCall } from "./api";
import { type Bytes, fromBase64, NO_BYTES, toBase64 } from "./bytes";
import { Breadcrumbs, Card, code, Empty, keyAnchor, Loaded, meter, type PageProps, SeparatorMenu, Table, Tabs } from "./components";
import { count, keyText, num, plural, size } from "./format";
import { keyLink, link, separator } from "./route";

const MEASURES = { Size: "bytes", Keys: "keys", Writes: "writes" } as const;
type Measure = keyof typeof MEASURES;
const measure = (group: KeyGroup, by: Measure): number => num(group[MEASURES[by]]) + (by === "Size" ? num(group.history_bytes) : 0);

interface Quota {
  prefix?: string;
  bytes?: string;
  keys?: string;
  bytes_limit?: string;
  keys_limit?: string;
  report_only?: boolean;
}
interface Usage {
  quotas?: Quota[];
  groups?: KeyGroup[];
  total: KeyGroup;
  seconds?: number;
  revision?: string;
}
interface Tile {
  name?: string;
  value: number;
  href?: string;
  children?: Tile[];
}

function Treemap({ tiles, format }: { tiles: Tile[]; format: (value: number) => string }): VNode {
  const children = tiles.filter((tile) => tile.value > 0);
  if (!children.length) return <Empty title="Nothing to draw">This measure is zero for all of these keys.</Empty>;
  const root = treemap<Tile>().size([160, 100])(hierarchy<Tile>({ value: 0, children }).sum((tile) => tile.value));
  return (
    <div class="treemap">
      {root.leaves().map(({ data, x0, x1, y0, y1 }, i) => (
        // The table has the same links for the keyboard.
        <a
          key={i}
          href={data.href}
          tabIndex={-1}
          title={`${data.name}: ${format(data.value)}`}
          style={{ left: `${x0 / 1.6}%`, top: `${y0}%`, width: `${(x1 - x0) / 1.6}%`, height: `${y1 - y0}%`, "--hue": `${255 - i * 47}` }}
        >
          {x1 - x0 > 18 && y1 - y0 > 7 && (
            <>
              <strong>{data.name}</strong>
              <span>{format(data.value)}</span>
            </>
          )}
        </a>
      ))}
    </div>
  );
}

function Groups({ usage: { groups, total, seconds }, prefix, by }: { usage: Usage; prefix: Bytes; by: Measure }): VNode {
  if (!groups) return <Empty title="No keys here">Only keys that you may read are counted.</Empty>;
  const rate = (writes: number): string => (seconds ? count(writes / seconds) : "–");
  const formats = { Size: size, Keys: (keys: number) => plural(keys, "key"), Writes: (writes: number) => `${rate(writes)} writes/s` };
  const rows = groups.map((group) => {
    const key = fromBase64(group.key);
    return {
      group,
      name: key.slice(prefix.length) || key,
      href: group.folder ? link(key.endsWith(separator()) ? "usage" : "keys", { prefix: key, by }) : keyLink(key),
    };
  });
  const tiles = rows.map(({ group, name, href }) => ({ name: keyText(name), href, value: measure(group, by) }));
  const rest = tiles.reduce((left, tile) => left - tile.value, measure(total, by));
  const figures = (group: KeyGroup): string[] => [
    size(group.bytes),
    count(group.keys),
    count(group.revisions),
    size(group.history_bytes),
    rate(num(group.writes)),
  ];
  return (
    <div class="usage">
      <Treemap tiles={[...tiles, { name: "All others", value: rest }]} format={formats[by]} />
      <div>
        <Table
          columns={["Prefix or key", ">Size", ">Keys", ">Revisions", ">History", ">Writes/s"]}
          rows={[["Total", ...figures(total)], ...rows.map(({ group, name, href }) => [keyAnchor(name, href), ...figures(group)])]}
        />
      </div>
    </div>
  );
}

function Quotas({ quotas }: { quotas: Quota[] }): VNode {
  const usage = (used: string | undefined, limit: string | undefined, format: (value: number) => string): VNode | string => {
    if (!limit) return format(num(used));
    const share = num(used) / num(limit);
    return meter(`${format(num(used))} of ${format(num(limit))}`, share, share >= 1 ? "fail" : share >= 0.8 ? "warn" : "");
  };
  return (
    <Card title="Quotas">
      <Table
        columns={["Prefix", "Size with history", "Keys", "Mode"]}
        rows={quotas.map((quota) => [
          keyAnchor(fromBase64(quota.prefix), link("usage", { prefix: fromBase64(quota.prefix) })),
          usage(quota.bytes, quota.bytes_limit, size),
          usage(quota.keys, quota.keys_limit, count),
          quota.report_only ? "report" : "enforce",
        ])}
      />
    </Card>
  );
}

function CompactionHint({ usage: { total, revision } }: { usage: Usage }): VNode | null {
  return num(total.history_bytes) < Math.max(2 ** 20, num(total.bytes) / 4) ? null : (
    <p class="notice accent">
      The quota also counts the history. To free about {size(total.history_bytes)}, drop the history of all keys:{" "}
      {code(`fairleadctl compaction ${revision}`)}
    </p>
  );
}

export function UsagePage({ params, session }: PageProps): VNode {
  const { prefix = NO_BYTES } = params;
  const names = Object.keys(MEASURES) as Measure[];
  const by = names.find((name) => name === params.by) ?? "Size";
  const query = useCall<Usage>(
    "fairleadpb.Browse/Usage",
    { prefix: toBase64(prefix), separator: btoa(separator()), order: MEASURES[by].toUpperCase() },
    0,
  );
  const actions = (
    <>
      <Tabs names={names} current={by} href={(name) => link("usage", { prefix, by: name })} />
      <SeparatorMenu />
      <a class="button" href={link("keys", { prefix })}>
        Browse
      </a>
      <button type="button" onClick={refresh}>
        Refresh
      </button>
    </>
  );
  return (
    <>
      <Card title={<Breadcrumbs prefix={prefix} href={(to) => link("usage", { prefix: to, by })} />} actions={actions}>
        <Loaded query={query}>
          {(usage) => (
            <>
              <CompactionHint usage={usage} />
              <Groups usage={usage} prefix={prefix} by={by} />
            </>
          )}
        </Loaded>
      </Card>
      {query.data?.quotas && <Quotas quotas={query.data.quotas} />}
      {session.admin ? (
        <Activity member={session.member} />
      ) : (
        <Card title="Activity">
          <Empty title="This needs the root role">Hot keys, slow requests and clients would reveal the keys of other users.</Empty>
        </Card>
      )}
    </>
  );
}
