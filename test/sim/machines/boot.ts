// Boots a simulated machine: opens the log and starts a node on it, as run-server.ts does.
// Everything outside the node is simulated.
import type { Logger } from 'pino';
import { defined } from '../../../src/shared/lib/assert.ts';
import { type NodeId, nodeId } from '../../../src/shared/lib/ids.ts';
import { autopilotWith } from '../../../src/core/node/members/autopilot.ts';
import { createNode } from '../../../src/core/node/node.ts';
import type { Member, MemberIdentity } from '../../../src/core/ports/peer-protocol.ts';
import type { Clock } from '../../../src/core/ports/ports.ts';
import type { NodeOptions, RegistryNode } from '../../../src/core/ports/registry-node.ts';
import { openWal } from '../../../src/core/storage/wal/open-wal.ts';
import type { InstanceFixture } from '../../support/instance-fixture.ts';
import { rangeOf } from '../ledgers/addresses.ts';
import { observeDefinitions } from '../ledgers/definitions.ts';
import type { Coverage } from '../coverage.ts';
import type { Garble } from '../faults/garble.ts';
import type { RaftLedger } from '../ledgers/ledger.ts';
import type { SimNetwork } from '../network/network.ts';
import type { Parameters } from '../plan/parameters.ts';
import type { SimDisk } from './sim-disk.ts';
import type { StateDisk } from './state-disk.ts';
import type { Process, Timeline } from '../timeline.ts';
import { SimTransport } from '../network/transport.ts';

export interface MachineContext {
  readonly timeline: Timeline;
  readonly network: SimNetwork;
  readonly ledger: RaftLedger;
  readonly parameters: Parameters;
  readonly coverage: Coverage;
  /**
   * Called when a new member starts to persist its membership. Returns the stall in milliseconds.
   */
  readonly noteBegan: (node: string) => number;
  readonly fail: (guarantee: string, evidence: string) => void;
  readonly instances: InstanceFixture;
  readonly log: (node: string) => Logger;
  /** Asks some member to add this node, as --join does. */
  readonly requestJoin: (self: MemberIdentity, process: Process) => Promise<readonly Member[]>;
}

/** The machine's properties and callbacks. */
export interface BootOptions extends Pick<NodeOptions, 'join' | 'replaces' | 'restored' | 'fatal'> {
  readonly id: NodeId;
  readonly incarnation: string;
  /** Whether the data directory belongs to a cluster. */
  readonly formed: boolean;
  /** The initial configuration; empty for a joining node. */
  readonly members: readonly string[];
  readonly process: Process;
  readonly clock: Clock;
  readonly disk: SimDisk;
  readonly state: StateDisk;
  readonly garble: Garble;
  /** Called with the compaction point once the whole log has been read. */
  readonly logRead: (compactedIndex: number) => void;
  readonly connected: (transport: SimTransport) => void;
  /** Entries are about to be read back from the log. */
  readonly onRead: () => void;
  /** The log is about to be compacted up to `index`. */
  readonly onCompact: (index: number) => void;
  /** Durably records that the data directory belongs to this cluster. */
  readonly persistFormed: (clusterUuid: string) => Promise<void>;
  readonly drawSeed: () => number;
}

const clocks = new WeakMap<RegistryNode, Clock>();

/** Returns the clock of the node's process. */
export const clockOf = (node: RegistryNode): Clock =>
  defined(clocks.get(node), 'the node has a clock');

const HEARTBEAT_MS = 50;
const ELECTION_MS = 300;
const RESERVE_BYTES = 1 << 20;
const SCRUB_REST_MS = 500;

const peerAddress = (member: string): string => `sim:${member}`;

export const asMember = (name: string): Pick<MemberIdentity, 'nodeId' | 'peerAddress'> => ({
  nodeId: nodeId(name),
  peerAddress: peerAddress(name),
});

export const identityOf = (id: NodeId, incarnation: string): MemberIdentity => ({
  ...asMember(id),
  incarnation,
  clientAddress: `client:${id}`,
});

export const openLog = (
  { parameters, log }: MachineContext,
  { id, incarnation, formed, disk }: Pick<BootOptions, 'id' | 'incarnation' | 'formed' | 'disk'>,
): ReturnType<typeof openWal> =>
  openWal('/wal', {
    segmentBytes: parameters.segmentBytes,
    maxFrameBytes: parameters.maxFrameBytes,
    owner: incarnation,
    formed,
    files: disk.files,
    log: log(id),
  });

export async function boot(env: MachineContext, options: BootOptions): Promise<RegistryNode> {
  const { timeline, network, ledger, parameters, coverage, log, instances } = env;
  const { id, incarnation, formed, process, clock, disk, state, garble, ...rest } = options;
  const { logRead, connected, onRead, onCompact, persistFormed, drawSeed, members, ...joining } =
    rest;
  const wal = await openLog(env, { id, incarnation, formed, disk });
  logRead(wal.atOpen.compacted.index);
  const transport = new SimTransport({
    network,
    self: id,
    address: peerAddress(id),
    process,
    clock,
    heartbeatMs: HEARTBEAT_MS,
    outgoing: (frames) => garble.pass(frames),
  });
  connected(transport);
  const logStore = ledger.observe(id, wal, {
    read: onRead,
    compacted: ({ index }) => onCompact(index),
    starved: () => coverage.count('starvedLogs'),
  });
  const { index: compactedIndex } = wal.atOpen.compacted;
  const node = await createNode({
    ...joining,
    self: identityOf(id, incarnation),
    clusterId: 'simulated',
    softwareVersion: '0.0.0',
    initialMembers: members.map(asMember),
    logStore,
    stateStore: state.open({ process, compactedIndex, owner: incarnation }),
    transport,
    markFormed: persistFormed,
    prober: instances.prober(id, clock),
    freeSpace: () => disk.freeSpace(process),
    clock,
    log: log(id),
    seed: drawSeed(),
    heartbeatMs: HEARTBEAT_MS,
    electionMs: ELECTION_MS,
    limits: { diskReserveBytes: RESERVE_BYTES, ...parameters.limits },
    raftLimits: parameters.raftLimits,
    retention: parameters.retention,
    scrubPauseMs: SCRUB_REST_MS,
    autopilot: parameters.autopilot && autopilotWith(parameters.autopilot),
    virtualRange: rangeOf(id),
    holdCommandLevel: timeline.nowMs < (parameters.holdLevelUntilMs ?? 0),
  });
  clocks.set(node, clock);
  instrument(env, node, options);
  return node;
}

function instrument(env: MachineContext, node: RegistryNode, { id, process }: BootOptions): void {
  const { timeline, parameters, fail } = env;
  if (parameters.applyMs !== undefined)
    addApplyCost(node, parameters.applyMs, { timeline, process });
  if (parameters.definitions === true)
    observeDefinitions(id, node.registry, ({ guarantee, evidence }) => fail(guarantee, evidence));
}

/** Makes each applied command take simulated CPU time. */
function addApplyCost(
  { registry }: RegistryNode,
  applyMs: number,
  { timeline, process }: { readonly timeline: Timeline; readonly process: Process },
): void {
  const apply = registry.apply.bind(registry);
  registry.apply = (command) => {
    process.busyUntilMs = Math.max(timeline.nowMs, process.busyUntilMs ?? 0) + applyMs;
    return apply(command);
  };
}
