// The commands that change the health of instances: check results, missed TTLs, and the maintenance
// flag and stored node of an agent.
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import {
  AGENT_EXPIRY_LEVEL,
  CHECK_REFUSAL_LEVEL,
  CHECK_RESULTS_LEVEL,
  EVIDENCE_LEVEL,
  FAILURE_BODY_LEVEL,
  PROTECTION_LEVEL,
  REPORTED_CHECKS_LEVEL,
  SILENCE_LEVEL,
  STORED_NODES_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { ADDRESS_CHECK, TTL_EXPIRED } from '../../../shared/model/health/condition.ts';
import { assert } from '../../../shared/lib/assert.ts';
import {
  type Codec,
  convert,
  independent,
  indexed,
  list,
  literal,
  maybe,
  optional,
  struct,
  text,
  uint,
} from '../../../shared/msgpack/codec.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { deniedResult, denyChange, isHidden } from '../access/authorize.ts';
import { allowsAllOf } from '../model/grant.ts';
import { setAgentMaintenance as setAgentFlag, checkAgentMaintenance } from '../agents/agents.ts';
import { instancesOfAgent } from '../catalog/traversal.ts';
import { setHealth } from '../health/apply-health.ts';
import {
  checkResultLayout,
  checkStatusField,
  refLayout,
  removalTimeField,
} from '../codec/health-codec.ts';
import type {
  CheckResultItem,
  CommandHeader,
  ConnectionState,
  FailureRef,
  FollowNode,
  MarkMissedTtl,
  MissedTtlItem,
  RecordChecks,
  ReportCheck,
  SetAgentMaintenance,
} from '../model/command.ts';
import type { ApplyOutcome } from '../catalog/contract.ts';
import { findRecord, isFenced, staleGeneration } from './dry-run.ts';
import {
  applyCheckResult,
  checkResultChanges,
  findReportedCheck,
  type HealthChanges,
  missedTtlChanges,
  resolveRef,
} from '../health/health.ts';
import { failureOf } from '../instance/instance-state.ts';
import { CANDIDATE_PROBE, CONNECTION_CHANGE } from '../health/evidence.ts';
import { guardRemoval } from '../protection/guard.ts';
import { timeAsPrimaryIn } from '../health/roles.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { followNodes } from '../agents/stored-nodes.ts';
import { type CommandSpec, commitWrite, updated } from './command-spec.ts';

const hasAliveAt = ({ aliveAtMs }: FailureRef): boolean => aliveAtMs !== undefined;
const hasConnection = ({ connection }: FailureRef): boolean => connection !== undefined;
const connectionField = independent(indexed<ConnectionState>(['open', 'reached', 'crashed']));

function commitHealth(
  state: RegistryState,
  header: CommandHeader,
  healths: HealthChanges,
  { at, items = [] }: { readonly at: Revision; readonly items?: readonly FailureRef[] },
): ApplyOutcome {
  // The flag of an agent without instances notifies no watcher.
  if (healths.size === 0) return { result: updated(state, 0), group: undefined };
  const evidence = new Map(
    items
      .filter((one) => hasAliveAt(one) || hasConnection(one))
      .map((one) => [resolveRef(state, one), one]),
  );
  const timeAsPrimary = timeAsPrimaryIn(state);
  const changes = Array.from(healths, ([before, health]) => {
    const { aliveAtMs, connection } = evidence.get(before) ?? {};
    return setHealth(state, header, { before, health, at, aliveAtMs, connection, timeAsPrimary });
  });
  const group = commitWrite(state, header, changes, at);
  return { result: updated(state, changes.length), group };
}

/** What the leader's batches of health changes have in common. */
const healthBatch = <Body extends RecordChecks | MarkMissedTtl>(
  changesOf: (state: RegistryState, body: Body) => HealthChanges,
): Omit<CommandSpec<Body>, 'codec' | 'level'> => ({
  sizeBytes: ({ items }) => items.length * 512,
  needsDiskSpace: false,
  authorize: 'internal',
  dryRun: (state, body) => (changesOf(state, body).size > 0 ? undefined : updated(state, 0)),
  apply: (state, header, body, at) =>
    commitHealth(state, header, changesOf(state, body), { at, items: body.items }),
});

const checkResult = struct<CheckResultItem>('check result', {
  ...refLayout,
  check: text,
  ...checkResultLayout,
  aliveAtMs: independent(uint),
  refusedAtMs: independent(uint),
  connection: connectionField,
});

export const recordChecks: CommandSpec<RecordChecks> = {
  ...healthBatch<RecordChecks>(checkResultChanges),
  codec: [6, { items: list(checkResult) }],
  sizeBytes: ({ items }) => items.reduce((sum, { body }) => sum + (body ? 1024 : 512), 0),
  level({ items }) {
    if (items.some((one) => hasConnection(one) || one.check === CONNECTION_CHANGE))
      return CONNECTION_LEVEL;
    if (items.some((one) => one.refusedAtMs !== undefined)) return CHECK_REFUSAL_LEVEL;
    if (
      items.some(
        (one) => one.check === CANDIDATE_PROBE || one.check === ADDRESS_CHECK || hasAliveAt(one),
      )
    )
      return EVIDENCE_LEVEL;
    if (items.some((one) => one.body !== undefined)) return FAILURE_BODY_LEVEL;
    return items.some((one) => one.status === 'warning')
      ? REPORTED_CHECKS_LEVEL
      : CHECK_RESULTS_LEVEL;
  },
};

const missedTtl = struct<MissedTtlItem>('missed TTL', {
  ...refLayout,
  removeAtMs: removalTimeField,
  aliveAtMs: independent(uint),
  connection: connectionField,
});

export const markMissedTtl: CommandSpec<MarkMissedTtl> = {
  ...healthBatch<MarkMissedTtl>(missedTtlChanges),
  codec: [7, { items: list(missedTtl) }],
  level({ items }) {
    if (items.some(hasConnection)) return CONNECTION_LEVEL;
    return items.some(hasAliveAt) ? EVIDENCE_LEVEL : SILENCE_LEVEL;
  },
};

export const reportCheck: CommandSpec<ReportCheck> = {
  codec: [
    14,
    {
      ...refLayout,
      check: text,
      status: checkStatusField,
      output: text,
      updatesOutput: optional(literal(true)),
    },
  ],
  level: ({ updatesOutput }) => (updatesOutput ? STORED_NODES_LEVEL : REPORTED_CHECKS_LEVEL),
  sizeBytes: () => 1024,
  needsDiskSpace: false,
  authorize(state, grant, { namespace, instanceId }) {
    const record = findRecord(state, namespace, instanceId);
    return (
      denyChange(state, grant, 'register', namespace, record) ??
      (isHidden(grant, record) ? { kind: 'notFound', revision: state.revision } : undefined)
    );
  },
  dryRun(state, body) {
    const record = findRecord(state, body.namespace, body.instanceId);
    if (record && isFenced(record, body.generation)) return staleGeneration(state, record);
    const check = record && findReportedCheck(record, body.check);
    if (check === undefined) return { kind: 'notFound', revision: state.revision };
    // An instance that reports a failure itself must not stay a last resort.
    const replacesTimer = failureOf(record) && check.result?.output === TTL_EXPIRED;
    const same =
      check.result?.status === body.status &&
      (!(body.updatesOutput ?? replacesTimer) || check.result.output === body.output);
    return same ? { kind: 'statusSet', revision: state.revision } : undefined;
  },
  apply(state, header, { namespace, instanceId, check, status, output }, at) {
    const before = findRecord(state, namespace, instanceId);
    assert(before?.health !== undefined, 'the check to report must exist');
    const { unixTimeMs } = header;
    const result = { status, output, sinceMs: unixTimeMs, checkedAtMs: unixTimeMs, nodeId: '' };
    const health = applyCheckResult(before.health, check, result, state.registryTimeMs);
    const { group } = commitHealth(state, header, new Map([[before, health]]), { at });
    return { result: { kind: 'statusSet', revision: at }, group };
  },
};

/** One position holds the reason, nil to end maintenance mode, or true for `keepsFlag`. */
const change: Codec<Pick<SetAgentMaintenance, 'reason' | 'keepsFlag'>> = {
  encode: ({ reason, keepsFlag }) => keepsFlag ?? reason ?? null,
  decode: (wire, what) =>
    wire === true
      ? { reason: undefined, keepsFlag: true }
      : { reason: maybe(text).decode(wire, what) },
};

const agentFields = convert(
  struct('setAgentMaintenance', {
    namespace: text,
    agent: text,
    change,
    force: optional(literal(true)),
  }),
  (body: Omit<SetAgentMaintenance, 'kind'>) => ({ ...body, change: body, force: body.force }),
  ({ change: fields, force, ...rest }) => ({ ...rest, ...fields, ...(force && { force }) }),
);

export const setAgentMaintenance: CommandSpec<SetAgentMaintenance> = {
  codec: [15, agentFields],
  level({ keepsFlag, force }) {
    if (force) return PROTECTION_LEVEL;
    return keepsFlag ? AGENT_EXPIRY_LEVEL : REPORTED_CHECKS_LEVEL;
  },
  sizeBytes: () => 1024,
  needsDiskSpace: true,
  authorize(state, grant, { namespace, reason }) {
    // An agent may own instances of any service, now or later.
    const scope = { namespace, service: '*' };
    const mayEnd = state.level >= AGENT_EXPIRY_LEVEL && allowsAllOf(grant, 'operate', scope);
    if (allowsAllOf(grant, 'register', scope) || (mayEnd && reason === undefined)) return undefined;
    return deniedResult(state, 'register', `${namespace}/*`);
  },
  dryRun(state, body, limits) {
    const result = checkAgentMaintenance(state, body, limits);
    if (result !== undefined || body.reason === undefined || body.force) return result;
    return guardRemoval(state, instancesOfAgent(state.catalog, body.namespace, body.agent));
  },
  apply: (state, header, body, at) =>
    commitHealth(state, header, setAgentFlag(state, body, header.unixTimeMs), { at }),
};

export const followNode: CommandSpec<FollowNode> = {
  codec: [17, { namespace: text, agent: text }],
  level: () => STORED_NODES_LEVEL,
  sizeBytes: () => 512,
  needsDiskSpace: false,
  authorize: 'internal',
  apply: (state, header, body, at) =>
    commitHealth(state, header, followNodes(state, [body], header.unixTimeMs, at), { at }),
};
