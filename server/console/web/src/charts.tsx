// Line charts of this member's load in the last hour.
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { call, useQuery } from "./api";
import { Card, Loaded, type PageProps, Tabs } from "./components";
import { count, duration, num } from "./format";
import { link } from "./route";

const SAMPLE_SECONDS = 5;
const RANGES = { "1m": 60_000, "10m": 600_000, "1h": 3_600_000 };
const [LEFT, WIDTH, TOP, HEIGHT] = [52, 300, 8, 120];

interface Operations {
  count?: string;
  p50_micros?: string;
  p99_micros?: string;
}
interface Sample {
  unix_ms: string;
  requests: Operations;
  syncs: Operations;
}
type Lines = Record<string, (sample: Sample) => number | undefined>;
interface ChartProps {
  title: string;
  samples: Sample[];
  span: number;
  lines: Lines;
  format: (value: number) => string;
}

const timeOf = (sample?: Sample): number => num(sample?.unix_ms);
const clock = (ms: number): string => new Date(ms).toLocaleTimeString("en-GB");
// The first bucket of the histogram ends at 1 ms.
const syncTime = (seconds: number): string => (seconds < 0.001 ? "< 1 ms" : duration(seconds));
const quantiles = (of: "requests" | "syncs"): Lines => ({
  p99: (sample) => (sample[of].count ? num(sample[of].p99_micros) / 1e6 : undefined),
  p50: (sample) => (sample[of].count ? num(sample[of].p50_micros) / 1e6 : undefined),
});

function Chart({ title, samples: all, span, lines, format }: ChartProps): VNode {
  const [pointer, setPointer] = useState<number>();
  const end = timeOf(all.at(-1));
  const samples = all.filter((sample) => timeOf(sample) >= end - span - 500);
  const highest = Math.max(...Object.values(lines).flatMap((line) => samples.map((sample) => line(sample) ?? 0)));
  const unit = 2 * 10 ** Math.floor(Math.log10(highest || 1));
  const top = Math.ceil((highest || 1) / unit) * unit;
  const x = (sample: Sample): number => LEFT + WIDTH * Math.max(0, 1 - (end - timeOf(sample)) / span);
  const y = (value: number): number => TOP + HEIGHT * (1 - value / top);
  const path = (line: Lines[string]): string =>
    samples
      .map((sample, i) => {
        const [value, previous] = [line(sample), samples[i - 1]];
        return value === undefined ? "" : `${previous && line(previous) !== undefined ? "L" : "M"}${x(sample)},${y(value)}h0`;
      })
      .join("");
  const pointed = pointer === undefined ? undefined : samples.find((sample) => x(sample) >= pointer);
  const shown = pointed ?? samples.at(-1);
  return (
    <figure>
      <figcaption>
        <strong>{title}</strong>
        {Object.entries(lines).map(([name, line], i) => {
          const value = shown && line(shown);
          return (
            <span key={name} class={`line${i}`}>
              {name} {value === undefined ? "–" : format(value)}
            </span>
          );
        })}
      </figcaption>
      <svg
        viewBox="0 0 356 150"
        role="img"
        aria-label={`${title}, at most ${format(highest)}`}
        onPointerMove={(event) => setPointer((356 * event.offsetX) / event.currentTarget.clientWidth)}
        onPointerLeave={() => setPointer(undefined)}
      >
        {[0, top / 2, top].map((value) => (
          <g key={value}>
            <path class="grid" d={`M${LEFT},${y(value)}h${WIDTH}`} />
            <text x={LEFT - 6} y={y(value) + 4} text-anchor="end">
              {value ? highest > 0 && format(value) : 0}
            </text>
          </g>
        ))}
        {!highest && (
          <text x={LEFT + WIDTH / 2} y={42} text-anchor="middle">
            No activity in this period
          </text>
        )}
        <text x={LEFT} y={146}>
          {clock(end - span)}
        </text>
        <text x={LEFT + WIDTH / 2} y={146} text-anchor="middle">
          {pointed && clock(timeOf(pointed))}
        </text>
        <text x={LEFT + WIDTH} y={146} text-anchor="end">
          {clock(end)}
        </text>
        {pointed && <path class="grid" d={`M${x(pointed)},${TOP}v${HEIGHT}`} />}
        {Object.values(lines).map((line, i) => (
          <path key={i} class={`line${i}`} d={path(line)} />
        ))}
      </svg>
    </figure>
  );
}

async function loadSamples(known: Sample[] = []): Promise<Sample[]> {
  const { samples = [] } = await call<{ samples?: Sample[] }>("fairleadpb.Diagnostics/Samples", { after_unix_ms: timeOf(known.at(-1)) });
  return [...known, ...samples].slice(-3600 / SAMPLE_SECONDS);
}

export function Charts({ params, session }: PageProps): VNode {
  const query = useQuery(loadSamples, [session.member], SAMPLE_SECONDS);
  const names = Object.keys(RANGES) as (keyof typeof RANGES)[];
  const recorded = timeOf(query.data?.at(-1)) - timeOf(query.data?.[0]);
  const range = names.find((name) => (params.range ? name === params.range : recorded < 2 * RANGES[name])) ?? "1h";
  const span = RANGES[range];
  return (
    <Card
      title={`Load on ${session.member}`}
      actions={<Tabs names={names} current={range} href={(name) => link("overview", { range: name })} />}
    >
      <Loaded query={query}>
        {(samples) => (
          <div class="charts">
            <Chart
              title="Requests per second"
              samples={samples}
              span={span}
              format={count}
              lines={{ "": (sample) => num(sample.requests.count) / SAMPLE_SECONDS }}
            />
            <Chart title="Latency" samples={samples} span={span} format={duration} lines={quantiles("requests")} />
            <Chart title="Disk sync" samples={samples} span={span} format={syncTime} lines={quantiles("syncs")} />
          </div>
        )}
      </Loaded>
    </Card>
  );
}
