// All faults by name.
import { damageState, deleteStateRecord } from './damaged-state.ts';
import { disconnectLeader } from './cable.ts';
import { bridge, flap, isolateLeader, loss, oneWay, partial, split } from './partitions.ts';
import { wallClock } from './clocks.ts';
import { cutConnections, killInstance } from './disconnects.ts';
import { farSites } from './far-sites.ts';
import type { FaultKind } from './consequences.ts';
import type { Fault } from './fault.ts';
import { fullDisk, fullDisks } from './full-disk.ts';
import { killAll, killFollower, killLeader, killMajority } from './kills.ts';
import { leaveBehind, overtake } from './left-behind.ts';
import { amnesia, changeMembers, wipe } from './members.ts';
import { pauseAll, pauseLeader, wakeCutOff } from './pauses.ts';
import { powerCut, powerCutAll } from './power.ts';
import { herd } from './watcher-herd.ts';
import { corruptLog } from './corrupt-log.ts';
import { rollingRestart, rollingUpgrade } from './restarts.ts';
import { diskError, slowDisk, slowDisks } from './slow-disk.ts';
import { tornTail } from './torn-tail.ts';

export const faults: Readonly<Record<FaultKind, Fault>> = {
  killLeader,
  killFollower,
  killMajority,
  killAll,
  pauseLeader,
  pauseAll,
  wakeCutOff,
  isolateLeader,
  split,
  partial,
  oneWay,
  flap,
  disconnectLeader,
  bridge,
  loss,
  farSites,
  slowDisk,
  slowDisks,
  diskError,
  fullDisk,
  fullDisks,
  tornTail,
  corruptLog,
  powerCut,
  powerCutAll,
  damageState,
  deleteStateRecord,
  wipe,
  amnesia,
  rollingRestart,
  rollingUpgrade,
  changeMembers,
  leaveBehind,
  overtake,
  herd,
  cutConnections,
  killInstance,
  wallClock,
};

export const faultKinds: readonly FaultKind[] = Object.values(faults).map(({ kind }) => kind);
