// A leader with a quarter of a core, whose clients offer it twice the calls that it can serve.
import { defined } from '../../../src/shared/lib/assert.ts';
import { listenerAddress } from '../../support/listener-address.ts';
import { startFleet } from '../load/fleet.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Round, type Workload } from './workload.ts';

/** The period of a container's CPU limit. */
const PERIOD_MS = 100;
const CPU_SHARE = 0.25;
const TTL_SECONDS = 10;
/** Enough calls to saturate the node, and few enough to end within their timeout. */
const PEAK_IN_FLIGHT = { grpc: 1000, http: 30 } as const;
const PEAK_SECONDS = 10;
const OVERLOAD_SECONDS = 3 * TTL_SECONDS;

/** Pauses the node for most of each period, as a CPU limit does, but needs no privileges. */
function throttle(target: Target, position: number): Disposable {
  let timer: NodeJS.Timeout | undefined;
  const set = (isRunning: boolean): void => {
    target.signal?.(position, isRunning ? 'SIGCONT' : 'SIGSTOP');
    timer = setTimeout(set, PERIOD_MS * (isRunning ? CPU_SHARE : 1 - CPU_SHARE), !isRunning);
  };
  set(false);
  return {
    [Symbol.dispose]() {
      clearTimeout(timer);
      target.signal?.(position, 'SIGCONT');
    },
  };
}

async function httpUrlOf(target: Target, position: number): Promise<string> {
  const address = await listenerAddress(defined(target.logFile?.(position), 'a log'), 'http');
  return `${target.security === undefined ? 'http' : 'https'}://${address}`;
}

async function measure(
  target: Target,
  processes: number,
  protocol: 'grpc' | 'http',
): Promise<Round> {
  const leader = defined(await target.leader(), 'a leader');
  const endpoints = target.addresses.slice(leader, leader + 1);
  using fleet = startFleet(target, {
    processes,
    serviceSize: 10,
    ttlSeconds: TTL_SECONDS,
    endpoints,
    inFlight: PEAK_IN_FLIGHT[protocol],
    httpUrl: protocol === 'http' ? await httpUrlOf(target, leader) : undefined,
  });
  const served = async (perSecond: number, seconds: number): Promise<number> =>
    (await fleet.run(`offer ${perSecond} ${seconds}s`)).served / seconds;
  const term = async (): Promise<number> => Math.max(...defined(await target.terms?.(), 'terms'));
  await fleet.run('prepare');
  await fleet.run('start');
  // A warm-up.
  await served(0, PEAK_SECONDS / 2);
  const firstTerm = await term();
  using _ = throttle(target, leader);
  const peak = await served(0, PEAK_SECONDS);
  const overloaded = await served(Math.ceil(2 * peak), OVERLOAD_SECONDS);
  await fleet.run('heartbeats');
  return {
    void: fleet.total('unfinished') > 0 ? 'some processes did not recover' : undefined,
    figures: [
      figure(`calls served, ${PEAK_IN_FLIGHT[protocol]} in flight`, peak, '/s', 'higher'),
      figure('calls served in time, of twice as many', overloaded, '/s', 'higher'),
      figure('the first divided by the second', peak / Math.max(1, overloaded), '', 'lower'),
      figure('failed heartbeats and watches', fleet.total('errors'), '', 'lower'),
      figure('expired instances', fleet.total('expired'), '', 'lower'),
      figure('elections', (await term()) - firstTerm, '', 'lower'),
    ].map((one) => ({ ...one, name: `${processes} processes: ${one.name}` })),
  };
}

const BOUNDS = [
  { figures: /expired instances$/, max: 0 },
  { figures: /elections$/, factor: 2, slack: 0.5 },
  { figures: /failed heartbeats/, factor: 2, slack: 20 },
];

export const overload: Workload = {
  name: 'overload',
  bounds: BOUNDS,
  summary: 'a leader with a quarter of a core gets twice the calls that it can serve (needs Go)',
  inFlight: [100, 1000],
  peers: [],
  secure: true,
  cold: true,
  run: (target, { inFlight }) => measure(target, inFlight, 'grpc'),
};

export const overloadHttp: Workload = {
  ...overload,
  name: 'overload-http',
  bounds: [...BOUNDS, { figures: /divided by the second$/, max: 2 }],
  inFlight: [100],
  flags: ['--listen-http=127.0.0.1:0'],
  summary: 'like overload, with a new HTTP connection for each heartbeat and list (needs Go)',
  run: (target, { inFlight }) => measure(target, inFlight, 'http'),
};
