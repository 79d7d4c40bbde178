// Applies commands to the state, with the semantics documented in registry.proto. Rejections and
// no-ops are decided first, without writing. A command that changes instances increments the
// revision, and its changes form one atomic group.
import { FOLLOW_UP_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { queueAll } from '../state/defined-services.ts';
import { nextRevision } from '../../../shared/lib/ids.ts';
import { sweepFlags } from '../agents/agent-flags.ts';
import type { Command, CommandBody, CommandHeader } from '../model/command.ts';
import { noopResult, specOf } from './command-table.ts';
import type { ApplyOutcome } from '../catalog/contract.ts';
import { evictExpired } from '../state/deduplication.ts';
import { evictOldOverrides } from '../state/overrides.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { deduplicatedResult, storeFirstResult, targetService } from './retries.ts';
import { queueServices, freeAddresses } from '../state/virtual-addresses.ts';

/** The write side of the registry, driven by the Raft log. */
export interface StateMachine {
  /**
   * Applies one committed command. Deterministic: the same commands in the same order give the same
   * state, results and hash.
   */
  apply(command: Command): ApplyOutcome;
  /**
   * Raises the command level from the next entry on, once the log records that every member
   * supports it. The level never decreases.
   */
  raiseLevel(level: number): void;
}

export function raiseLevel(state: RegistryState, level: number): void {
  if (level <= state.level) return;
  if (level >= FOLLOW_UP_LEVEL) queueAll(state.definitions);
  state.level = level;
  queueServices(state);
}

/** The outcome depends only on the state and the command. */
export function applyCommand(state: RegistryState, command: Command): ApplyOutcome {
  const { header, body, fingerprint } = command;
  const { requestId, limits } = header;
  // Registry time is monotonic, even if a new leader's clock starts slightly behind.
  state.registryTimeMs = Math.max(state.registryTimeMs, header.registryTimeMs);
  const { dedup, tracker, registryTimeMs } = state;
  evictExpired(dedup, tracker, limits, registryTimeMs);
  evictOldOverrides(state);
  sweepFlags(state);
  freeAddresses(state);
  if (requestId === '') return applyBody(state, header, body);

  const request = { body, requestId, fingerprint, grant: header.grant };
  const cached = deduplicatedResult(state, request, limits);
  if (cached !== undefined) return { result: cached, group: undefined };
  const serviceName = targetService(state, body, header.grant);
  const applied = applyBody(state, header, body);
  const { result } = applied;
  // Do not record results for unauthenticated clients: one that guesses a request id must not
  // displace the stored result of the client that really uses that id.
  if (result.kind !== 'unknownCaller')
    storeFirstResult(state, request, limits, { result, serviceName });
  return applied;
}

function applyBody(state: RegistryState, header: CommandHeader, body: CommandBody): ApplyOutcome {
  const noop = noopResult(state, body, header.grant, header.limits);
  if (noop !== undefined) return { result: noop, group: undefined };
  return specOf(body).apply(state, header, body, nextRevision(state.revision));
}
