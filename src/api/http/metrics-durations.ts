// Exposes externally collected durations as a Prometheus histogram. The metrics library's Histogram
// can report only values passed to its `observe`.
import {
  Gauge,
  type GaugeConfiguration,
  type MetricObjectWithValues,
  type MetricType,
  type MetricValue,
} from 'prom-client';
import type { DurationHistogram } from '../../core/ports/node-metrics.ts';

interface NamedValue extends MetricValue<string> {
  readonly metricName: string;
}

interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly durations: DurationHistogram;
}

/** The library declares MetricType as a numeric enum, but uses strings at run time. */
const HISTOGRAM = 'histogram' as unknown as MetricType;

export class DurationsMetric extends Gauge {
  readonly #name: string;
  readonly #read: () => readonly Series[];

  constructor(config: GaugeConfiguration<string>, read: () => readonly Series[]) {
    super(config);
    this.#name = config.name;
    this.#read = read;
  }

  override async get(): Promise<MetricObjectWithValues<MetricValue<string>>> {
    const values = this.#read().flatMap((series) => this.#valuesOf(series));
    return { ...(await super.get()), type: HISTOGRAM, values };
  }

  #valuesOf({ labels, durations }: Series): readonly NamedValue[] {
    const name = this.#name;
    const { boundsMs, counts, sumMs } = durations;
    const values: NamedValue[] = [];
    let count = 0;
    for (const [bucket, inBucket] of counts.entries()) {
      count += inBucket;
      const boundMs = boundsMs[bucket];
      const le = boundMs === undefined ? '+Inf' : String(boundMs / 1000);
      values.push({ metricName: `${name}_bucket`, labels: { le, ...labels }, value: count });
    }
    values.push({ metricName: `${name}_sum`, labels, value: sumMs / 1000 });
    values.push({ metricName: `${name}_count`, labels, value: count });
    return values;
  }
}
