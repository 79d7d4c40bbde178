// Counters of the xDS server since process start, for the metrics endpoint.
import { Histogram } from '../../shared/lib/histogram.ts';
import type { IntegrationMetrics, Labelled } from '../../api/handlers/integration-metrics.ts';
import type { ResourceType } from './resource-types.ts';

export class XdsCounters {
  streams = 0;
  readonly responses: Record<ResourceType, number> = { cds: 0, eds: 0, lds: 0, rds: 0 };
  readonly nacks: Record<ResourceType, number> = { cds: 0, eds: 0, lds: 0, rds: 0 };
  /** The time from a response to its ACK. */
  readonly acks = new Histogram();
}

const byType = (counts: Readonly<Record<string, number>>): Labelled =>
  Object.entries(counts).map(([type, count]) => [{ type }, count]);

export const xdsMetrics = (xds: XdsCounters): IntegrationMetrics => ({
  gauges: [['xds_streams', 'Open xDS streams, which also count as watches', () => xds.streams]],
  counters: [
    [
      'xds_responses_total',
      'xDS responses, by resource type',
      () => byType(xds.responses),
      ['type'],
    ],
    [
      'xds_nacks_total',
      'xDS responses that a client rejected, by resource type',
      () => byType(xds.nacks),
      ['type'],
    ],
  ],
  durations: [
    ['xds_ack_duration_seconds', 'Latency from an xDS response to its ACK', () => xds.acks],
  ],
});
