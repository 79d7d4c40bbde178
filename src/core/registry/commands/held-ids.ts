// Decides whether an instance holds its id against a registration.
import { SERVICE_ID_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { EVIDENCE_LEVEL, HELD_ID_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { removalTimeOf, stateOf } from '../instance/instance-state.ts';
import { agentOf } from '../instance/origin-codec.ts';
import type { InstanceRecord } from '../instance/types.ts';
import type { ApplyResult, RegisterItem } from '../model/command.ts';
import { holderOf } from '../model/holder.ts';
import { isProtectedMember } from '../state/protection-state.ts';
import type { RegistryState } from '../state/registry-state.ts';

/** Protection and the expiry brake keep an expired record for its callers, not for its holder. */
export function holdsId(state: RegistryState, record: InstanceRecord): boolean {
  const removalMs = removalTimeOf(record);
  if (removalMs === undefined || state.level < EVIDENCE_LEVEL) return true;
  // A restore marks its instances before their TTL has passed.
  if (stateOf(record).kind === 'restored') return state.registryTimeMs < removalMs;
  return state.level < HELD_ID_LEVEL && !isProtectedMember(state, record);
}

/**
 * Two services that use the same id, such as a host name, would remove each other's instance. An
 * agent may move its own instance, as may a client that names the current generation.
 */
export function holdsIdAgainst(
  state: RegistryState,
  record: InstanceRecord,
  item: RegisterItem,
): boolean {
  if (record.serviceName === item.serviceName || state.level < SERVICE_ID_LEVEL) return false;
  const agent = agentOf(record);
  return holdsId(state, record) && (agent === '' || agent !== agentOfItem(item));
}

export const taken = ({ revision }: RegistryState, record: InstanceRecord): ApplyResult => ({
  kind: 'taken',
  revision,
  holder: holderOf(record),
});

export const agentOfItem = ({ ttlMs, body }: RegisterItem): string =>
  agentOf({ ttlMs, encoded: body, bodyLength: body.length });
