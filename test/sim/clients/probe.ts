// Liveness probe: without faults, a write and a linearizable read through a node must succeed
// (G15).
import { revision } from '../../../src/shared/lib/ids.ts';
import { deregistration } from '../../support/registration.ts';
import type { Machine } from '../machines/machine.ts';
import type { ClientContext } from './session.ts';

const TIMEOUT_MS = 1000;
/**
 * G15 allows 5 s. A node whose pending writes all have unknown outcomes rejects new ones for 1.5 s.
 */
const ATTEMPT_TIMEOUT_MS = 3500;
const RETRY_MS = 200;

/** Returns a description of the failure, or undefined. Retries on a node that was restarting. */
export async function probe(env: ClientContext, machine: Machine): Promise<string | undefined> {
  const { timeline, coverage } = env;
  const untilMs = timeline.nowMs + ATTEMPT_TIMEOUT_MS;
  for (;;) {
    const failed = await probeOnce(env, machine);
    if (failed === undefined) {
      coverage.count('probes');
      return undefined;
    }
    if (timeline.nowMs > untilMs) return failed;
    await timeline.sleep(RETRY_MS, undefined, 'probe again');
  }
}

async function probeOnce({ api }: ClientContext, machine: Machine): Promise<string | undefined> {
  const wrote = await api.call(machine, TIMEOUT_MS, (node) =>
    node.writes.execute(deregistration('nobody'), { requestId: '', actor: 'probe', from: '' }),
  );
  if (wrote.kind !== 'value') return `${machine.id} did not serve a write: ${describe(wrote)}`;
  const read = await api.call(machine, TIMEOUT_MS, (node) =>
    node.read({ consistency: 'linearizable', minRevision: revision(0), maxStalenessMs: 0 }),
  );
  if (read.kind !== 'value') return `${machine.id} did not serve a read: ${describe(read)}`;
  return undefined;
}

const describe = (reply: { readonly kind: string; readonly error?: Error }): string =>
  reply.error === undefined ? reply.kind : reply.error.message;
