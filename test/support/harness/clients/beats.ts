// Sends batched heartbeats and records the outcome for each instance.
import type { Revision } from '../../../../src/shared/lib/ids.ts';
import type { HeartbeatResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/HeartbeatResponse.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import type { HeartbeatRecord } from '../../checkers/history.ts';
import { rpc } from '../../grpc-client.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';

export interface Beat {
  readonly instanceId: string;
  readonly generation: Revision;
  readonly isSelfRegistered?: boolean;
}

const BEAT_TIMEOUT_MS = 1500;

/** Makes one call to one node; resolves with the outcomes on its response or timeout. */
export async function sendHeartbeats(
  ctx: ClientContext,
  client: RegistryClient,
  beats: readonly Beat[],
): Promise<readonly HeartbeatRecord['outcome'][]> {
  const sentAtMs = monotonicMs();
  const items = beats.map(({ instanceId, generation, isSelfRegistered = false }) => ({
    instance_id: instanceId,
    generation,
    self_registered: isSelfRegistered,
  }));
  let response: HeartbeatResponse__Output | undefined;
  try {
    response = await rpc(client, 'heartbeat', { beats: items }, BEAT_TIMEOUT_MS);
  } catch {
    response = undefined;
  }
  const endedAtMs = monotonicMs();
  const failures = new Map(response?.failures.map((one) => [one.instance_id, one.reason]));
  return beats.map(({ instanceId, generation }) => {
    const failure = failures.get(instanceId);
    const outcome: HeartbeatRecord['outcome'] =
      response === undefined
        ? 'failed'
        : failure === undefined
          ? 'acknowledged'
          : failure === 'FENCED'
            ? 'fenced'
            : 'unknown';
    ctx.record({ kind: 'beat', beat: { instanceId, generation, sentAtMs, endedAtMs, outcome } });
    return outcome;
  });
}
