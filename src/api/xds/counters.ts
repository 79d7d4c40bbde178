// Counters of the xDS server since process start, for the metrics endpoint.
import { Histogram } from '../../lib/histogram.ts';
import type { ResourceType } from './resource-types.ts';

export class XdsCounters {
  streams = 0;
  readonly responses: Record<ResourceType, number> = { cds: 0, eds: 0, lds: 0, rds: 0 };
  readonly nacks: Record<ResourceType, number> = { cds: 0, eds: 0, lds: 0, rds: 0 };
  /** The time from a response to its ACK. */
  readonly acks = new Histogram();
}
