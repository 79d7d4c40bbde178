// Service definitions at the size of a fleet, with default settings: a failover of all services at
// once, and a rolling replacement under a split, as a watcher sees it.
import { defined } from '../../src/shared/lib/assert.ts';
import type { Definition } from '../../src/shared/schema/gen/rollcall/v1/Definition.ts';
import type {
  Instance,
  Instance__Output,
} from '../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { registryClient, rpc } from '../../test/support/grpc-client.ts';
import { pollUntil } from '../../test/support/poll.ts';
import { leaderOf, putAll, range } from './definitions.ts';
import { followStalls, probeFlags } from './stalls.ts';
import { figure, type Figure, type Workload } from './workload.ts';

type Client = ReturnType<typeof registryClient>;

const SERVICES = 2000;
/** Instances of each service, and of its failover service. */
const [LOCAL, REMOTE] = [13, 12];
const BATCH_SIZE = 1000;
const TIMEOUT_MS = 120_000;

const instanceOf = (service: string, version: string, at: number): Instance => ({
  service_name: service,
  instance_id: `${service}-${version}-${at}`,
  host: '10.20.30.40',
  port: 8080,
  permanent: true,
  version,
  metadata: { app: service },
});

const canary = (percent: number): Definition => ({
  split: [{ selector: { version: 'v2' }, percent }],
});

async function registerAll(client: Client, all: readonly Instance[]): Promise<void> {
  for (let from = 0; from < all.length; from += BATCH_SIZE) {
    await rpc(client, 'RegisterBatch', { instances: all.slice(from, from + BATCH_SIZE) });
  }
}

/** Sums the healthy instances by key. `onRevision` gets the keys that a revision has touched. */
async function watchSums(
  client: Client,
  services: string[],
  termOf: (instance: Instance__Output) => readonly [key: string, value: number],
  onRevision: (
    sums: ReadonlyMap<string, number>,
    keys: readonly string[],
    revision: string,
  ) => void,
): Promise<Disposable> {
  const terms = new Map<string, ReturnType<typeof termOf>>();
  const sums = new Map<string, number>();
  const stream = client.watch().on('error', () => undefined);
  let isLive = false;
  stream.on('data', ({ changes, more, revision }: WatchResponse__Output) => {
    const keys = changes.map(({ kind, instance }) => {
      const record = defined(instance ?? undefined, 'a change has an instance');
      const [key, before] = terms.get(record.instance_id) ?? [termOf(record)[0], 0];
      const after = kind === 'PUT' && record.status === 'HEALTHY' ? termOf(record)[1] : 0;
      terms.set(record.instance_id, [key, after]);
      sums.set(key, (sums.get(key) ?? 0) + after - before);
      return key;
    });
    if (isLive && keys.length > 0) onRevision(sums, keys, revision);
    isLive ||= !more;
  });
  stream.write({ selector: { services } });
  await pollUntil(() => isLive, { what: 'the initial state', timeoutMs: TIMEOUT_MS });
  return { [Symbol.dispose]: () => stream.cancel() };
}

/** A third of the services each have only failover, a selector as well, and a split as well. */
const fleetDefinition = (at: number): Definition => ({
  name: `s${at}`,
  failover: [`west${at}`],
  ...[{}, { selector: { metadata: { app: `pods${at}` } } }, canary(10)][at % 3],
});

/** Neighbours belong to different services, so that each batch changes as many as it can. */
const fleetOf = (size: number, nameOf: (service: number) => string): readonly Instance[] =>
  range(size).flatMap((at) =>
    range(SERVICES).map((service) => instanceOf(nameOf(service), at < 2 ? 'v2' : 'v1', at)),
  );

export const massFailover: Workload = {
  name: 'mass-failover',
  summary: '2000 defined services with 50,000 instances fail over at once, and recover',
  inFlight: [1],
  nodeFlags: probeFlags,
  peers: [],
  async run(target) {
    const address = await leaderOf(target);
    using client = registryClient(address);
    const local = fleetOf(LOCAL, (at) => (at % 3 === 1 ? `pods${at}` : `s${at}`));
    await putAll(address, range(SERVICES).map(fleetDefinition));
    await registerAll(client, [...local, ...fleetOf(REMOTE, (at) => `west${at}`)]);
    let healthy: ReadonlyMap<string, number> = new Map();
    let empty = 0;
    using _ = await watchSums(
      client,
      [],
      (one) => [one.service_name, 1],
      (sums, keys) => {
        healthy = sums;
        empty += keys.filter((name) => name.startsWith('s') && sums.get(name) === 0).length;
      },
    );
    const longestStall = followStalls(
      defined(target.logFile?.(target.addresses.indexOf(address)), 'its log'),
    );
    const term = async (): Promise<number> => Math.max(...((await target.terms?.()) ?? []));
    const firstTerm = await term();
    const measure = async (what: string, lifecycle: 'DRAINING' | 'SERVING', size: number) => {
      longestStall();
      await registerAll(
        client,
        local.map((one) => ({ ...one, lifecycle })),
      );
      const startMs = performance.now();
      await pollUntil(() => range(SERVICES).every((at) => healthy.get(`s${at}`) === size), {
        what,
        timeoutMs: TIMEOUT_MS,
      });
      return [
        figure(
          `${what}: complete after the last write`,
          performance.now() - startMs,
          'ms',
          'lower',
        ),
        figure(`${what}: longest stall`, longestStall(), 'ms', 'lower'),
      ];
    };
    const figures = [
      ...(await measure('failover', 'DRAINING', REMOTE)),
      ...(await measure('recovery', 'SERVING', LOCAL)),
      figure('times that a service was empty', empty, '', 'lower'),
      figure('elections', (await term()) - firstTerm, '', 'lower'),
    ];
    return { void: undefined, figures };
  },
};

/** Replaces all instances of v1 but the last few, which must still carry their share. */
async function roll(
  address: string,
  name: string,
  size: number,
  percent: number,
): Promise<readonly Figure[]> {
  using client = registryClient(address);
  await registerAll(
    client,
    range(size).map((at) => instanceOf(name, 'v1', at)),
  );
  await putAll(address, [{ name, ...canary(percent) }]);
  let [changed, deviation, seen, written] = [0, 0, 0, 0];
  using _ = await watchSums(
    client,
    [name],
    (one) => [one.version, one.weight],
    (sums, keys, revision) => {
      const [v1 = 0, v2 = 0] = [sums.get('v1'), sums.get('v2')];
      deviation = Math.max(deviation, Math.abs((100 * v2) / (v1 + v2) - percent));
      changed += keys.length;
      seen = Number(revision);
    },
  );
  const replaced = size - Math.ceil((size * (100 - percent)) / (percent * 65_535));
  for (const at of range(replaced)) {
    await rpc(client, 'Register', { instance: instanceOf(name, 'v2', at) });
    written = Number(
      (await rpc(client, 'Deregister', { instance_id: `${name}-v1-${at}` })).revision,
    );
  }
  await pollUntil(() => seen >= written, { what: 'the last change', timeoutMs: TIMEOUT_MS });
  const label = `${size} instances, ${percent}%`;
  return [
    figure(`${label}: derived records per write`, changed / (2 * replaced) - 1, '', 'lower'),
    figure(`${label}: largest deviation`, deviation, 'points', 'lower'),
  ];
}

export const rollingSplit: Workload = {
  name: 'rolling-split',
  summary:
    'records changed and shares kept while 100 and 5000 instances are replaced under a split',
  inFlight: [1],
  peers: [],
  async run(target, { round }) {
    const address = await leaderOf(target);
    const figures: Figure[] = [];
    for (const size of [100, 5000]) {
      for (const percent of [1, 10])
        figures.push(...(await roll(address, `web-${round}-${size}-${percent}`, size, percent)));
    }
    return { void: undefined, figures };
  },
};
