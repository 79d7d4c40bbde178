// Cost and benefit of the SDK's client-side load balancing, compared with fetch to a fixed address,
// DNS round-robin and undici's pool.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { fixed, type PolicyName, rollcall } from '../../../src/client/sdk.ts';
import { splitAddress } from '../../../src/shared/net/address/address.ts';
import {
  type SendRequest,
  balancedPool,
  dnsRoundRobin,
  fixedAddress,
  sdk,
} from '../load/callers.ts';
import { pacedLoop } from '../load/paced-loop.ts';
import type { Target } from '../targets/target.ts';
import { type Figure, figure, type Workload } from './workload.ts';

const POLICIES: readonly PolicyName[] = ['balanced', 'round-robin', 'least-connections', 'random'];
const PICKS = 200_000;
const CALLS = 800;
const CONCURRENCY = 8;
/** Half the capacity of a mixed service. */
const CALL_EVERY_MS = 7;
const INSTANCES = 10_000;
const SERVICES = 1000;
/** The TCP state as shown in /proc. */
const ESTABLISHED = '01';

function pickCosts(): readonly Figure[] {
  const addresses = Array.from({ length: 10 }, (_, position) => `127.1.0.${position}:80`);
  return POLICIES.map((policy) => {
    const service = fixed({ payment: addresses }).service('payment', { policy });
    const pick = (count: number): number => {
      const beganMs = performance.now();
      for (let done = 0; done < count; done += 1) service.pick()[Symbol.dispose]();
      return ((performance.now() - beganMs) * 1000) / count;
    };
    pick(PICKS);
    return figure(`pick and release, ${policy}`, pick(PICKS), 'µs', 'lower');
  });
}

async function withInstances<T>(
  kind: 'quick' | 'mixed',
  use: (ports: readonly number[]) => Promise<T>,
): Promise<T> {
  const program = fileURLToPath(new URL('../load/http-instances.js', import.meta.url));
  const child = fork(program, [kind]);
  try {
    const [ports] = (await once(child, 'message')) as [readonly number[]];
    return await use(ports);
  } finally {
    child.disconnect();
  }
}

/** CPU microseconds of this process per call. */
async function cpuOf(send: SendRequest): Promise<number> {
  const before = process.cpuUsage();
  const sendSequentially = async (): Promise<void> => {
    for (let call = 0; call < CALLS / CONCURRENCY; call += 1) await send();
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, sendSequentially));
  const { user, system } = process.cpuUsage(before);
  return (user + system) / CALLS;
}

const median = (values: readonly number[]): number =>
  values.toSorted((left, right) => left - right)[Math.floor(values.length / 2)] ?? Number.NaN;

const callCosts = (): Promise<readonly Figure[]> =>
  withInstances('quick', async (ports) => {
    const [first = 0] = ports;
    const variants: Readonly<Record<string, SendRequest>> = {
      'fetch to a fixed address': fixedAddress(first),
      'payment.fetch, one instance': sdk([first], 'balanced'),
      'payment.fetch, ten instances': sdk(ports, 'balanced'),
      'DNS round-robin, ten instances': dnsRoundRobin(ports),
      'BalancedPool of undici, ten instances': await balancedPool(ports),
    };
    const costs = new Map(Object.keys(variants).map((name) => [name, [] as number[]]));
    // Interleave the variants, so that host noise affects all of them. The first round is JIT
    // warm-up.
    for (let round = 0; round < 8; round += 1) {
      for (const [name, send] of Object.entries(variants)) {
        const cost = await cpuOf(send);
        if (round > 0) costs.get(name)?.push(cost);
      }
    }
    return [...costs].map(([name, all]) => figure(`CPU, ${name}`, median(all), 'µs', 'lower'));
  });

async function tailLatencies(seconds: number): Promise<readonly Figure[]> {
  const variants: Readonly<
    Record<string, (ports: readonly number[]) => SendRequest | Promise<SendRequest>>
  > = {
    ...Object.fromEntries(
      POLICIES.map((policy) => [policy, (ports: readonly number[]) => sdk(ports, policy)]),
    ),
    'DNS round-robin': dnsRoundRobin,
    BalancedPool: balancedPool,
  };
  const figures: Figure[] = [];
  for (const [name, variant] of Object.entries(variants)) {
    const { p99Ms, errors, calls } = await withInstances('mixed', async (ports) =>
      pacedLoop(CALL_EVERY_MS, seconds, await variant(ports)),
    );
    figures.push(
      figure(`one slow, one failing: p99, ${name}`, p99Ms, 'ms', 'lower'),
      figure(`one slow, one failing: errors, ${name}`, (100 * errors) / calls, '%', 'lower'),
    );
  }
  return figures;
}

function heapMb(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed / 1e6;
}

/** Counts established connections to these addresses from any process on this host. */
function connectionsTo(addresses: readonly string[]): number {
  const ports = new Set(addresses.map((address) => splitAddress(address).port));
  const [, ...lines] = readFileSync('/proc/net/tcp', 'utf8').trim().split('\n');
  return lines.filter((line) => {
    const [, , remote = '', state] = line.trim().split(/\s+/);
    return state === ESTABLISHED && ports.has(Number.parseInt(remote.split(':')[1] ?? '', 16));
  }).length;
}

async function discoveryCosts(target: Target): Promise<readonly Figure[]> {
  await target.instances?.(INSTANCES);
  const endpoints = target.addresses;
  const emptyMb = heapMb();
  const connectionsBefore = connectionsTo(endpoints);
  await using client = rollcall({ endpoints });
  const beganMs = performance.now();
  const services = Array.from({ length: SERVICES }, (_, one) => client.service(`leases-${one}`));
  await Promise.all(services.map((service) => service.ready({ min: 0 })));
  const tookMs = performance.now() - beganMs;
  const found = services.reduce((sum, { instances }) => sum + instances.length, 0);
  return [
    figure(`${SERVICES} services ready after`, tookMs, 'ms', 'lower'),
    figure('connections for them', connectionsTo(endpoints) - connectionsBefore, '', 'lower'),
    figure('instances in them', found, '', 'higher'),
    figure('heap for them', heapMb() - emptyMb, 'MB', 'lower'),
  ];
}

export const client: Workload = {
  name: 'client',
  summary: 'client-side load balancing of the SDK, compared with alternatives',
  inFlight: [1],
  nodes: 1,
  peers: [],
  run: async (target, { seconds }) => {
    const figures = [
      ...pickCosts(),
      ...(await callCosts()),
      ...(await tailLatencies(seconds)),
      ...(await discoveryCosts(target)),
    ];
    return { void: undefined, figures };
  },
};
