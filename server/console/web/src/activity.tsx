// What this member's clients are doing: hot keys, request rates, slow requests and slow watchers.
import type { ComponentChildren, VNode } from "preact";
import { useCall } from "./api";
import { fromBase64 } from "./bytes";
import { Card, code, Empty, keyAnchor, Loaded, Table } from "./components";
import { count, duration, num, plural, rangeText, size } from "./format";
import { keyLink, link } from "./route";

const STAGES = ["receive", "check", "queue", "raft", "apply_wait", "apply", "answer"] as const;

interface Top {
  seconds?: number;
  watchers?: string;
  prefixes?: { prefix?: string; whole_key?: boolean; reads?: string; writes?: string }[];
  watches?: { client: string; key?: string; range_end?: string; revisions_behind?: string; queued_bytes?: string }[];
}
interface Requests {
  clients?: { address?: string; requests_per_second: number }[];
  slow_requests: string;
}
interface SlowRequest {
  began: string;
  method: string;
  remote: string;
  request: string;
  [nanos: `${string}_ns`]: number;
}

function slowRequestRow(request: SlowRequest): ComponentChildren[] {
  const seconds = (stage: string): number => num(request[`${stage}_ns`]) / 1e9;
  const label = (stage: string): string => `${stage.replace("_", " ")} ${duration(seconds(stage))}`;
  const isLarge = (stage: string): boolean => seconds(stage) > seconds("total") / 20;
  return [
    new Date(request.began).toLocaleTimeString("en-GB"),
    <>
      {request.method.split("/")[1]} <small>from {request.remote}</small>
      <div class="key muted">{request.request}</div>
    </>,
    duration(seconds("total")),
    <>
      <div class="stages">
        {STAGES.map((stage, i) => (
          <span key={stage} title={label(stage)} style={{ flexGrow: `${seconds(stage) * 1e9}`, "--hue": `${105 + i * 50}` }} />
        ))}
      </div>
      <small>
        {STAGES.filter(isLarge)
          .map((stage) => label(stage) + (stage === "raft" && isLarge("log_sync") ? ` (${label("log_sync")})` : ""))
          .join(", ")}
      </small>
    </>,
  ];
}

export function Activity({ member }: { member?: string }): VNode {
  const top = useCall<Top>("fairleadpb.Top/Look", { prefixes_max: 8 }, 5);
  const requests = useCall<Requests>("fairleadpb.Diagnostics/Activity", {}, 5);
  const idle = <Empty title="No recent requests">Each member sees only its own clients.</Empty>;
  return (
    <>
      <div class="halves">
        <Card title={`Hot keys on ${member}`} actions={<small>sampled</small>}>
          <Loaded query={top}>
            {({ prefixes, seconds = 1 }) => (
              <Table
                columns={["Prefix or key", ">Reads/s", ">Writes/s"]}
                empty={idle}
                rows={prefixes?.map((hot) => {
                  const prefix = fromBase64(hot.prefix);
                  return [
                    keyAnchor(prefix, hot.whole_key ? keyLink(prefix) : link("keys", { prefix })),
                    count(num(hot.reads) / seconds),
                    count(num(hot.writes) / seconds),
                  ];
                })}
              />
            )}
          </Loaded>
        </Card>
        <div class="details">
          <Card title="Busiest clients">
            <Loaded query={requests}>
              {({ clients = [] }) => (
                <Table
                  columns={["Address", ">Requests/s"]}
                  empty={idle}
                  rows={[...clients]
                    .sort((a, b) => b.requests_per_second - a.requests_per_second)
                    .slice(0, 10)
                    .map((client) => [code(client.address ?? "local socket"), count(client.requests_per_second)])}
                />
              )}
            </Loaded>
          </Card>
          <Card title="Slow watchers">
            <Loaded query={top}>
              {({ watches, watchers }) => (
                <Table
                  columns={["Client", "Keys", ">Revisions behind", ">Queued"]}
                  empty={<Empty title="No watcher is behind">This member has {plural(watchers, "watcher")}.</Empty>}
                  rows={watches?.map((watch) => [
                    code(watch.client),
                    code(rangeText(fromBase64(watch.key), fromBase64(watch.range_end))),
                    count(watch.revisions_behind),
                    size(watch.queued_bytes),
                  ])}
                />
              )}
            </Loaded>
          </Card>
        </div>
      </div>
      <Card title="Slowest requests" actions={<small>last 10 minutes</small>}>
        <Loaded query={requests}>
          {({ slow_requests }) => (
            <Table
              columns={["Time", "Request", ">Total", "Stages"]}
              empty={idle}
              rows={JSON.parse(slow_requests).requests.map(slowRequestRow)}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
