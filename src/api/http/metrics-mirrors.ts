// Prometheus metrics of the active mirrors. Each mirror publishes its status in an instance that it
// registers, so every node can report them.
import { Gauge, type Registry } from 'prom-client';
import { mirrorStatusOf } from '../../core/explain/mirror-note.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import {
  MIRROR_SERVICE,
  MIRROR_STATES,
  type MirrorStatus,
} from '../../shared/model/mirror/mirror-status.ts';
import { selectAll } from '../../core/registry/index.ts';
import type { HandlerContext } from './call.ts';

/** Bounds the number of time series. */
const LIMIT = { count: 100, bytes: Number.POSITIVE_INFINITY };

const VALUES: readonly (readonly [string, string, (status: MirrorStatus) => number])[] = [
  ['lag_seconds', "How far a mirror's records are behind its source", (one) => one.lagMs / 1000],
  ['records', 'Instances that a mirror has registered', (one) => one.records],
  ['skipped_records', 'Source instances that a mirror cannot register', (one) => one.skipped],
];

export function addMirrorMetrics(
  registry: Registry,
  { node, clock }: Pick<HandlerContext, 'node' | 'clock'>,
): void {
  const selector = { ...selectAll(DEFAULT_NAMESPACE), services: [MIRROR_SERVICE] };
  const add = (
    [name, help, ...labels]: readonly [name: string, help: string, ...labels: string[]],
    set: (gauge: Gauge, status: MirrorStatus) => void,
  ): void => {
    const gauge: Gauge = new Gauge({
      name: `rollcall_mirror_${name}`,
      help,
      labelNames: ['mirror', ...labels],
      registers: [registry],
      collect() {
        gauge.reset();
        for (const record of node.registry.list(selector, undefined, LIMIT).records) {
          const status = mirrorStatusOf(record, clock.unixNow());
          if (status !== undefined) set(gauge, status);
        }
      },
    });
  };
  for (const [name, help, read] of VALUES) {
    add([name, help], (gauge, status) => gauge.set({ mirror: status.name }, read(status)));
  }
  add(['state', '1 for the current state of an active mirror', 'state'], (gauge, status) => {
    for (const state of MIRROR_STATES) {
      gauge.set({ mirror: status.name, state }, Number(state === status.state));
    }
  });
}
