// Computes the writes of a mirror's first sync without making them.
import { runBounded } from '../../client/index.ts';
import type { Instance } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { FreshnessCheckedWatch } from './freshness-checked-watch.ts';
import type { MirrorOptions } from './options.ts';
import { serviceOf, toInstance } from './record-body.ts';
import { RecordTable, type Write } from './record-table.ts';
import { RemovalGuard } from './removal-guard.ts';
import { SourceError, type SourceSink } from './source.ts';
import { runTogether } from './tasks.ts';

interface PlannedChange {
  readonly action: 'add' | 'update' | 'remove';
  readonly namespace: string;
  readonly service_name: string;
  readonly instance_id: string;
}

export interface Plan {
  readonly changes: readonly PlannedChange[];
  /** Why records would be skipped. */
  readonly skipped: readonly string[];
}

const ignore = (): void => undefined;

const CONCURRENT_VALIDATIONS = 32;

/** Resolves with the reason if the local cluster would reject the instance. */
export type Validate = (instance: Instance) => Promise<string | undefined>;

/** Rejects if either side is unavailable. Without `validate`, the cluster's limits are not checked. */
export async function planSync(options: MirrorOptions, validate?: Validate): Promise<Plan> {
  const table = new RecordTable(options, {
    onDirty: ignore,
    onWithdrawn: ignore,
    onSkipped: ignore,
  });
  const done = new AbortController();
  let failure: Error | undefined;
  const fail = (error: Error): void => {
    failure ??= error;
    done.abort();
  };
  const endIfComplete = (): void => {
    if (table.isComplete) done.abort();
  };
  const sink: SourceSink = {
    beginSnapshot: () => table.beginSnapshot(),
    put: (record) => table.put(record),
    remove: (namespace, id) => table.remove(namespace, id),
    endSnapshot() {
      table.endSnapshot();
      endIfComplete();
    },
    markCurrentAsOf: ignore,
    reportProbe(outcome) {
      if ('problem' in outcome) fail(new SourceError(outcome.problem));
    },
    inUse: { ids: () => [], onChange: () => ignore },
  };
  const local = new FreshnessCheckedWatch(options.client, {
    selector: { namespace: '*' },
    onMessage(message) {
      options.source.observeLocal?.(message);
      table.applyLocal(message);
      endIfComplete();
    },
    onError: fail,
  });
  await runTogether(done.signal, [
    (signal) => local.run(signal),
    (signal) => options.source.follow(sink, signal),
  ]);
  if (failure !== undefined) throw failure;
  const guard = new RemovalGuard('the source');
  if (options.guardsRemovals === true) guard.update(...table.countMissing());
  const entries = [...table.entries()].filter(
    (entry) => (!guard.isEngaged || !table.isMissing(entry)) && !table.mayBeHidden(entry),
  );
  if (validate !== undefined) {
    const error = await runBounded(entries, CONCURRENT_VALIDATIONS, async (entry) => {
      const write = table.plan(entry);
      const instance = write?.kind === 'register' && toInstance(options.name, write);
      const problem = instance && (await validate(instance));
      if (problem) table.skip(entry, problem);
    });
    if (error !== undefined) throw error;
  }
  const writes = entries.flatMap((entry) => table.plan(entry) ?? []);
  const skipped = [...table.problems(), ...(options.source.skipped?.values() ?? [])];
  if (guard.isEngaged) skipped.push(guard.problem);
  return { changes: writes.map(describe), skipped };
}

function describe(write: Write): PlannedChange {
  const { body } = write.kind === 'register' ? write.desired : write.actual;
  const action = write.kind === 'remove' ? 'remove' : write.actual ? 'update' : 'add';
  const { namespace, id } = write.entry;
  return { action, namespace, service_name: serviceOf(body), instance_id: id };
}
