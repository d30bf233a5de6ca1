// The overview page: health, members and capacity.
import type { ComponentChildren, VNode } from "preact";
import { useCall } from "./api";
import { Charts } from "./charts";
import { badge, Card, code, Loaded, meter, type PageProps, Table } from "./components";
import { count, duration, type Numeric, num, plural, size } from "./format";

const LEVELS = { fail: "error", warn: "warning", unknown: "unknown", ok: "ok" };

interface Finding {
  check: string;
  level: keyof typeof LEVELS;
  member?: string;
  text: string;
  advice?: string;
  page?: string;
}
interface Member {
  id?: string;
  name: string;
  role: string;
  version?: string;
  entries_behind?: string;
  data_bytes?: string;
  quota_bytes?: string;
  memory_bytes?: string;
  memory_limit_bytes?: string;
  client_urls?: string[];
}
interface Overview {
  findings: Finding[];
  members: Member[];
  revision?: string;
  replication_role?: string;
  lag_revisions?: string;
  lag_seconds?: number;
}

function Findings({ findings }: { findings: Finding[] }): VNode {
  return (
    <ul class="findings">
      {findings.map(({ check, level, member, text, advice, page }, i) => (
        <li key={i}>
          {badge(LEVELS[level], level)}
          <span class="muted">{check}</span>
          <div>
            {member && <strong>{member}: </strong>}
            {text}
            {advice && level !== "unknown" && <div class="muted">What to do: {advice}</div>}
            {page && <div class="muted">In the manual: {code(page)}</div>}
          </div>
        </li>
      ))}
    </ul>
  );
}

function headlineOf({ findings, members }: Overview, hasLeader?: boolean): { headline: string; level: string } {
  const failed = findings.filter(({ level }) => level === "fail").map(({ check }) => check);
  const warnings = findings.filter(({ level }) => level === "warn").length;
  if (failed.includes("quorum")) return { headline: "The cluster has lost its quorum", level: "fail" };
  // The session can be newer than the overview.
  if (!hasLeader || !members.some(({ role }) => role === "leader")) return { headline: "No leader is known", level: "fail" };
  if (failed.length) return { headline: "The cluster needs attention", level: "fail" };
  if (warnings) return { headline: `The cluster works, with ${plural(warnings, "warning")}`, level: "warn" };
  return { headline: "The cluster is healthy", level: "ok" };
}

function Health({ overview, hasLeader }: { overview: Overview; hasLeader?: boolean }): VNode {
  const { findings, members, replication_role: role } = overview;
  const at = (level: string): Finding[] => findings.filter((finding) => finding.level === level);
  const problems = [...at("fail"), ...at("warn")];
  const { headline, level } = headlineOf(overview, hasLeader);
  const facts = {
    "Members up": `${members.filter((member) => member.role !== "unreachable").length} of ${members.length}`,
    Leader: members.find((member) => member.role === "leader")?.name ?? "none",
    Revision: count(overview.revision),
    "Replication role": role ?? "primary",
    ...(role === "standby" && {
      "Replication lag": `${plural(overview.lag_revisions, "revision")}, ${duration(num(overview.lag_seconds))}`,
    }),
  };
  return (
    <section class={`card health ${level}`}>
      <header>
        <h2 aria-live="polite">{headline}</h2>
        <dl>
          {Object.entries(facts).map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </header>
      <Findings findings={problems} />
      <details>
        <summary>{plural(at("ok").length, "check")} passed</summary>
        <Findings findings={[...at("ok"), ...at("unknown")]} />
      </details>
    </section>
  );
}

function capacity(used: Numeric, limit: Numeric): ComponentChildren {
  if (num(limit) <= 0) return size(used);
  const share = num(used) / num(limit);
  return meter(`${size(used)} of ${size(limit)}`, share, share >= 0.95 ? "fail" : share >= 0.8 ? "warn" : "");
}

function memberRow(member: Member, admin?: boolean): ComponentChildren[] {
  const up = member.role !== "unreachable";
  const figures = [
    member.version,
    count(member.entries_behind),
    ...(admin ? [capacity(member.data_bytes, member.quota_bytes), capacity(member.memory_bytes, member.memory_limit_bytes)] : []),
  ];
  return [
    <strong key="name">{member.name}</strong>,
    code(member.id ?? ""),
    badge(member.role, !up ? "fail" : member.role === "leader" ? "accent" : ""),
    code(member.client_urls?.[0] ?? ""),
    ...figures.map((figure) => (up ? figure : "–")),
  ];
}

export function OverviewPage({ params, session }: PageProps): VNode {
  const query = useCall<Overview>("fairleadpb.Diagnostics/Overview", {}, 3);
  return (
    <>
      <Loaded query={query}>
        {(overview) => (
          <>
            <Health overview={overview} hasLeader={session.has_leader} />
            <Card title="Members">
              <Table
                columns={["Name", "ID", "Role", "Client URL", "Version", ">Entries behind", ...(session.admin ? ["Quota", "Memory"] : [])]}
                rows={[...overview.members].sort((a, b) => a.name.localeCompare(b.name)).map((member) => memberRow(member, session.admin))}
              />
            </Card>
          </>
        )}
      </Loaded>
      <Charts params={params} session={session} />
    </>
  );
}
