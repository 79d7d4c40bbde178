// The metrics that an integration adds to those of the node. Names lack the prefix `rollcall_`.
import type { DurationHistogram } from '../../core/ports/node-metrics.ts';

/** Values with their labels. */
export type Labelled = readonly (readonly [Readonly<Record<string, string>>, number])[];

export type MetricRow<Sample = unknown> = readonly [
  name: string,
  help: string,
  read: (sample: Sample) => number | Labelled,
  labels?: readonly string[],
];

export type DurationRow<Sample = unknown> = readonly [
  name: string,
  help: string,
  read: (sample: Sample) => DurationHistogram,
];

export interface IntegrationMetrics {
  readonly gauges?: readonly MetricRow[];
  readonly counters?: readonly MetricRow[];
  readonly durations?: readonly DurationRow[];
}
