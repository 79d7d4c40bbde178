// The definition of a replicated command, and the steps that commands share when they are applied.
import {
  EVIDENCE_LEVEL,
  FOLLOW_UP_LEVEL,
  JOURNAL_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { assert } from '../../../shared/lib/assert.ts';
import type { Variant } from '../../../shared/msgpack/codec.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import type { Grant } from '../model/grant.ts';
import { updateFlags } from '../agents/agent-flags.ts';
import { setHealth } from '../health/apply-health.ts';
import type { ApplyResult, CommandHeader, RegisterItem, RegistryLimits } from '../model/command.ts';
import type { ApplyOutcome } from '../catalog/contract.ts';
import { followChanges } from '../definitions/follow-changes.ts';
import * as legacy from '../definitions/legacy/follow-changes.ts';
import { RecordWriter } from '../routing/record-writer.ts';
import { appendToJournal } from '../state/journal.ts';
import { followFailures, withSuperseded } from '../protection/follow-failures.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { changedNodes, followNodes } from '../agents/stored-nodes.ts';
import type { Change, RevisionChanges } from '../instance/types.ts';
import { updateAddresses } from '../state/virtual-addresses.ts';

export interface CommandSpec<Body> {
  /** The format in the log, the peer protocol and the fingerprint. */
  readonly codec: Variant<Body>;
  /** The minimum command level (command-level.ts) for appending the command to the log. */
  readonly level: (body: Body) => number;
  /** Approximate encoded size, for batching peer frames. */
  readonly sizeBytes: (body: Body) => number;
  /** The memory that a pending write holds, beyond a few hundred bytes of overhead. Default: 0. */
  readonly pendingBytes?: (body: Body) => number;
  /**
   * Whether the command is rejected during a disk shortage, because it grows the state or can wait.
   * The other commands remove something, and are accepted as long as any space is left.
   */
  readonly needsDiskSpace: boolean;
  /**
   * Returns the rejection, or undefined if the grant permits the command. `internal`: the cluster
   * itself issues the command, so it needs no grant.
   */
  readonly authorize:
    | 'internal'
    | ((state: RegistryState, grant: Grant, body: Body) => ApplyResult | undefined);
  /** Whether the API layer authorizes this command by other means than a grant. Default: false. */
  readonly needsNoGrant?: (body: Body) => boolean;
  /**
   * Returns the result if the command is rejected or changes nothing, and never writes. Without it,
   * `apply` decides.
   */
  readonly dryRun?: (
    state: RegistryState,
    body: Body,
    limits: RegistryLimits,
  ) => ApplyResult | undefined;
  /** Runs if neither `authorize` nor `dryRun` gave a result. `at` is the next revision. */
  readonly apply: (
    state: RegistryState,
    header: CommandHeader,
    body: Body,
    at: Revision,
  ) => ApplyOutcome;
  /**
   * Whether a retry under another grant gets the first result (retries.ts). Every command that can
   * have a request id needs it. `service` is what `targetService` returned. Default: false.
   */
  readonly canSeeResult?: (grant: Grant, body: Body, service: string | undefined) => boolean;
  /** The service of an existing instance that the command names only by id. */
  readonly targetService?: (state: RegistryState, body: Body) => string | undefined;
  /** Blanks the fields that the receiving node added, which are not part of the fingerprint. */
  readonly asSent?: (body: Body) => Body;
  /** The registrations in the command. Each counts as a heartbeat. */
  readonly registrations?: (body: Body) => readonly RegisterItem[];
}

export function updated({ revision }: RegistryState, count: number): ApplyResult {
  return { kind: 'updated', revision, count };
}

/** Commits a command's own changes together with those that follow from them. */
export function commitWrite(
  state: RegistryState,
  header: CommandHeader,
  own: readonly Change[],
  at: Revision,
): RevisionChanges {
  assert(own.length > 0, 'a write must produce a change');
  let changes = withSuperseded(state, withNodeChanges(state, header, own, at), at);
  const failing = followFailures(state, changes);
  if (state.definitions.count > 0 || failing.length > 0) {
    const writer = new RecordWriter(state, at, header.actor, changes);
    if (state.level < FOLLOW_UP_LEVEL) legacy.followChanges(state, writer);
    else followChanges(state, writer, failing);
    changes = writer.changes;
  }
  const group: RevisionChanges =
    changes.length === own.length
      ? { revision: at, changes }
      : { revision: at, changes: withoutForeignClient(state, own, changes), isDerived: true };
  return commit(state, header, group);
}

const namespaceOf = ({ before, after }: Change): string | undefined => (after ?? before)?.namespace;

/** A reused address changes instances of other namespaces, whose readers must not learn the client. */
function withoutForeignClient(
  { level, grants }: RegistryState,
  own: readonly Change[],
  changes: readonly Change[],
): readonly Change[] {
  if (level < EVIDENCE_LEVEL || grants.access === undefined) return changes;
  const written = new Set(own.map(namespaceOf));
  return changes.map((one) =>
    written.has(namespaceOf(one)) ? one : { ...one, actor: '', from: '' },
  );
}

function withNodeChanges(
  state: RegistryState,
  header: CommandHeader,
  own: readonly Change[],
  at: Revision,
): readonly Change[] {
  const owners = changedNodes(own);
  if (owners.length === 0) return own;
  const healths = followNodes(state, owners, header.unixTimeMs, at);
  return own.concat(
    Array.from(healths, ([before, health]) => setHealth(state, header, { before, health, at })),
  );
}

/** Commits the changes that the resolver has made, if there are any. */
export const commitDerived = (
  state: RegistryState,
  header: CommandHeader,
  changes: readonly Change[],
  at: Revision,
): RevisionChanges | undefined =>
  changes.length === 0
    ? undefined
    : commit(state, header, { revision: at, changes, isDerived: true });

/**
 * Finishes a revision after its instance records are written: updates the virtual addresses and the
 * journal, and advances the revision.
 */
function commit(
  state: RegistryState,
  header: CommandHeader,
  group: RevisionChanges,
): RevisionChanges {
  const { revision, changes } = group;
  updateAddresses(state, changes, revision, header);
  updateFlags(state, changes);
  if (state.level >= JOURNAL_LEVEL) appendToJournal(state, header, changes, revision);
  state.revision = revision;
  return group;
}
