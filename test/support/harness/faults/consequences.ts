// The expected consequences of each fault, which the verdict does not count as violations.

export const families = ['process', 'pause', 'network', 'disk', 'other'] as const;
export type Family = (typeof families)[number];

/**
 * The nodes that a fault affects. `targets`: its targets. `all`: others too, through partitions or
 * membership changes. `outage`: no writes are possible while it lasts. `none`: no node.
 */
type Impact = 'targets' | 'all' | 'outage' | 'none';

interface Consequences {
  readonly family: Family;
  readonly reach: Impact;
  /** The new terms allowed for injection and healing, including split votes on a busy host. */
  readonly terms: number;
  /** Additional terms allowed per second of the fault. */
  readonly termsPerSecond: number;
}

const of = (family: Family, reach: Impact, terms = 5, termsPerSecond = 0): Consequences => ({
  family,
  reach,
  terms,
  termsPerSecond,
});

const table = {
  killLeader: of('process', 'targets'),
  // A briefly unavailable follower returns with a pre-vote that no node grants.
  killFollower: of('process', 'targets', 1),
  // The remaining nodes reject writes.
  killMajority: of('process', 'outage'),
  killAll: of('process', 'outage'),
  rollingRestart: of('process', 'all', 15),
  // Switches the nodes to another release, one at a time.
  rollingUpgrade: of('process', 'all', 15),
  pauseLeader: of('pause', 'targets'),
  pauseAll: of('pause', 'outage'),
  // The leader is paused and resumes while partitioned.
  wakeCutOff: of('pause', 'targets'),
  // A follower is paused until it needs a snapshot.
  overtake: of('pause', 'targets'),
  // The leader is partitioned in both directions.
  isolateLeader: of('network', 'targets'),
  // A minority, with or without the leader, is partitioned.
  split: of('network', 'targets'),
  // Two nodes cannot reach each other; both reach the rest.
  partial: of('network', 'all', 5, 1),
  // The leader can send but not receive, or the reverse.
  oneWay: of('network', 'targets', 5, 1),
  flap: of('network', 'all', 5, 3),
  // Neither nodes nor clients can reach the leader.
  disconnectLeader: of('network', 'targets'),
  // Two sides, and one node that reaches both.
  bridge: of('network', 'all', 5, 1),
  loss: of('network', 'all', 5, 1),
  // Up to 100 ms of latency between nodes.
  farSites: of('network', 'all', 5, 1),
  slowDisk: of('disk', 'targets', 5, 1),
  // The disks of all nodes are slow, and the leader dies.
  slowDisks: of('disk', 'all', 5, 1),
  // Writes fail.
  diskError: of('disk', 'targets'),
  // The disk of one node, or of a majority, is full.
  fullDisk: of('disk', 'targets'),
  fullDisks: of('disk', 'outage'),
  tornTail: of('disk', 'targets'),
  // A bit in the middle of the log has flipped.
  corruptLog: of('disk', 'targets', 10),
  powerCut: of('disk', 'targets'),
  powerCutAll: of('disk', 'outage'),
  // State store files are deleted or corrupted while the node is down.
  damageState: of('disk', 'targets'),
  // A state store record is deleted without LevelDB seeing corruption.
  deleteStateRecord: of('disk', 'outage'),
  wipe: of('disk', 'targets'),
  // A disk is wiped while other nodes are unavailable.
  amnesia: of('disk', 'outage', 10),
  changeMembers: of('other', 'all', 10),
  // A follower is down until it needs a snapshot.
  leaveBehind: of('other', 'targets'),
  // Many watchers connect at once.
  herd: of('other', 'none', 0),
  // The connections of running instances close.
  cutConnections: of('other', 'none', 0),
  // The connection and the port of one instance close.
  killInstance: of('other', 'none', 0),
  wallClock: of('other', 'none', 0),
};

export type FaultKind = keyof typeof table;
export const consequences: Readonly<Record<FaultKind, Consequences>> = table;
