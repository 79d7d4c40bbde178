// One active instance: `rollcall run --single`, `etcdctl lock` and `consul lock` run one program,
// which appends a line every 2 ms. A gap lasts from the old program's last line to the new one's first.
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../src/shared/lib/assert.ts';
import { condaInstall } from '../../support/conda.ts';
import { installConsul } from '../../support/consul-agent.ts';
import { tempDir } from '../../support/disposable.ts';
import { startSocketRelay } from '../../support/socket-relay.ts';
import { SpawnedProgram } from '../../support/spawned-program.ts';
import { gapMs, WorkLog } from '../../support/work-log.ts';
import { percentile } from '../load/closed-loop.ts';
import { startConsulTarget } from '../targets/consul.ts';
import { startEtcd } from '../targets/etcd.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Workload } from './workload.ts';

/** `consul lock` has no other. */
const TTL_S = 15;
/** The newest on conda-forge. */
const ETCD_VERSION = '3.4.16';
/** The peers do not report that they are waiting for the lock. */
const STANDBY_MS = 1500;
/** A program that still runs this long after its successor's start may never stop. */
const MAX_OVERLAP_S = 10;
/** Otherwise Rollcall's client learns the members' addresses, and goes around the relay. */
const ONE_ROUTE = { ROLLCALL_USE_PROXY: 'true', no_grpc_proxy: '127.0.0.1' };

const etcdProgram = (name: string): string => join(condaInstall(`etcd=${ETCD_VERSION}`), name);

function lockCommand({ name, main }: Target, address: string, lock: string): readonly string[] {
  if (main !== undefined) {
    const args = `run --single --endpoints ${address} --service ${lock} --ttl-ms ${TTL_S}s --`;
    return [process.execPath, main, ...args.split(' ')];
  }
  return name === 'etcd'
    ? [etcdProgram('etcdctl'), 'lock', `--endpoints=${address}`, `--ttl=${TTL_S}`, lock, '--']
    : [installConsul(), 'lock', `-http-addr=${address}`, '-shell=false', lock];
}

type Fault = 'planned' | 'crash' | 'cut-off';

/** Ends `count` holders in turn, each with one standby. Resolves with the sorted gaps. */
async function gapsOf(
  target: Target,
  fault: Fault,
  round: number,
  count = 1,
): Promise<readonly number[]> {
  using directory = tempDir('election');
  const log = new WorkLog(join(directory.path, 'work'));
  const leader = defined(target.addresses[(await target.leader()) ?? -1], 'a leader');
  await using relay = await startSocketRelay(leader);
  const candidates: SpawnedProgram[] = [];
  const start = (address: string): SpawnedProgram => {
    const lock = lockCommand(target, address, `${fault}-${round}`);
    const candidate = new SpawnedProgram([...lock, ...log.writer(target.name, 2)], {
      env: address === relay.address ? ONE_ROUTE : {},
    });
    candidates.push(candidate);
    return candidate;
  };
  const killAll = (): void => {
    for (const one of candidates) one.killTree();
  };
  process.once('exit', killAll);
  try {
    const gaps: number[] = [];
    let holder = start(fault === 'cut-off' ? relay.address : leader);
    for (let work = await log.next(); gaps.length < count;) {
      const standby = start(leader);
      await Promise.all([delay(STANDBY_MS), target.main && standby.prints('standby: ')]);
      // The whole group, because `etcdctl lock` does not forward the signal.
      if (fault === 'planned') holder.killGroup('SIGTERM');
      else if (fault === 'crash') holder.killTree();
      else relay.partition();
      const next = await log.next(work);
      await (fault === 'cut-off' ? delay(1000 * MAX_OVERLAP_S) : holder.exited());
      log.read();
      gaps.push(gapMs(work, next));
      [holder, work] = [standby, next];
    }
    return gaps.toSorted((one, other) => one - other);
  } finally {
    process.off('exit', killAll);
    killAll();
  }
}

export const election: Workload = {
  name: 'election',
  summary: `run --single beside etcdctl lock and consul lock, with a TTL of ${TTL_S} s`,
  inFlight: [15],
  rounds: 1,
  peers: [],
  ownPeers: [
    () => startEtcd(undefined, { program: etcdProgram('etcd'), version: ETCD_VERSION }),
    startConsulTarget,
  ],
  async run(target, { inFlight, round }) {
    const planned = await gapsOf(target, 'planned', round, inFlight);
    const [[crash = Number.NaN], [cutOff = Number.NaN]] = await Promise.all([
      gapsOf(target, 'crash', round),
      gapsOf(target, 'cut-off', round),
    ]);
    const overlapMs = Math.min(Math.max(0, -cutOff), 1000 * MAX_OVERLAP_S);
    return {
      void: undefined,
      figures: [
        figure(
          `gap of ${inFlight} planned handovers, p50`,
          percentile(planned, 0.5),
          'ms',
          'lower',
        ),
        figure('the same, maximum', Math.max(...planned), 'ms', 'lower'),
        figure('gap after a crash', crash, 'ms', 'lower'),
        figure(
          `overlap of a cut-off holder, observed for ${MAX_OVERLAP_S} s`,
          overlapMs,
          'ms',
          'lower',
        ),
      ],
    };
  },
};
