// Builds the Raft configuration: timeouts in ticks, limits, and the membership decoder.
import { raftDefaults, type RaftConfig } from '../../raft/index.ts';
import { membershipOf } from '../../ports/cluster-record.ts';
import { TICK_MS } from './ticker.ts';
import type { Environment } from '../runtime/environment.ts';

export function buildRaftConfig({
  self,
  options,
  quorumMs,
}: Pick<Environment, 'self' | 'options' | 'quorumMs'>): RaftConfig {
  const { heartbeatMs, electionMs, seed, raftLimits } = options;
  const heartbeatTicks = Math.max(1, Math.round(heartbeatMs / TICK_MS));
  const electionTicks = Math.max(3 * heartbeatTicks, Math.round(electionMs / TICK_MS));
  return {
    ...raftDefaults,
    minIdleTicks: 10 * electionTicks,
    ...raftLimits,
    id: self.nodeId,
    decodeMembership: (payload) => membershipOf(payload, self),
    heartbeatTicks,
    electionTicks,
    readTimeoutTicks: Math.ceil(quorumMs / TICK_MS),
    seed,
  };
}
