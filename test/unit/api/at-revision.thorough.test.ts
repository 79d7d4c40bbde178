// Reads at a past revision: every node returns the state of that revision, from memory or from the
// journal.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { CallContext } from '../../../src/api/auth/caller.ts';
import { bootstrap, createGrant } from '../../../src/api/handlers/grants.ts';
import { getInstance } from '../../../src/api/handlers/instance.ts';
import { openInstanceList, openServiceList } from '../../../src/api/handlers/lists.ts';
import { defaultRead, defaultSelector } from '../../../src/api/validation/request-types.ts';
import { openWatch } from '../../../src/api/handlers/watches.ts';
import { type Revision, revision } from '../../../src/shared/lib/ids.ts';
import { seededRandom } from '../../../src/shared/lib/random.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import { type CommandBody, decodeInstance } from '../../../src/core/registry/index.ts';
import { itemOf } from '../core/registry/fixtures.ts';
import { callerWith } from '../../support/caller-with.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { adminContext } from './contexts.ts';

const CHANGES = 400;
const NAMESPACES = ['one', 'two'];
const SERVICES = ['pay', 'web'];

interface Snapshot {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly encoded: string;
}

let cluster: MemoryCluster;
/** Expected instances by revision. */
const history = new Map<Revision, readonly Snapshot[]>();
let principal = '';

let admin = '';

const contextOf = (id: string): CallContext => adminContext(cluster.running(id));

const snapshotOf = ({
  namespace,
  serviceName,
  instanceId,
  encoded,
}: Omit<Snapshot, 'encoded'> & { readonly encoded: Uint8Array }): Snapshot => {
  return { namespace, serviceName, instanceId, encoded: Buffer.from(encoded).toString('hex') };
};

beforeAll(async () => {
  cluster = await MemoryCluster.elected({ limits: { ringChanges: 30 } });
  const isUp = (): boolean =>
    cluster.ids.every((id) => cluster.node(id).status().commandLevel >= 6);
  await cluster.clock.until(isUp, 'command level 6');
  const random = seededRandom(7);
  const one = (from: readonly string[]): string => from[random.integer(0, from.length)] ?? '';
  const { registry } = cluster.node('n1');
  for (let change = 0; change < CHANGES; change++) {
    const namespace = one(NAMESPACES);
    const instanceId = `i-${random.integer(0, 12)}`;
    const item = itemOf({ namespace, instanceId, serviceName: one(SERVICES), port: 1 + change });
    const none = revision(0);
    const body: CommandBody =
      random.next() < 0.3
        ? { kind: 'deregister', namespace, instanceId, generation: none, reason: '' }
        : { kind: 'register', item, ifGeneration: none };
    await cluster.finish(cluster.write('n1', body));
    history.set(registry.revision, [...registry.records()].map(snapshotOf));
  }
  const base = { requestId: '', secret: '' };
  const made = bootstrap(contextOf('n1'), { ...base, proof: '' }, callerWith(''));
  ({ token: admin } = await cluster.finish(made));
  const grant = {
    ...base,
    name: 'x',
    allow: ['read:one/web'],
    proof: 0,
    networks: [],
    expiresInMs: 0,
  };
  const { token } = await cluster.finish(createGrant(contextOf('n1'), grant, callerWith(admin)));
  principal = token;
  await cluster.waitForSync();
});
afterAll(() => cluster.stop());

const sortKey = ({ namespace, serviceName, instanceId }: Snapshot): string =>
  `${namespace} ${serviceName} ${instanceId}`;
const sorted = (all: readonly Snapshot[]): readonly Snapshot[] =>
  all.toSorted((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1));

const at = (atRevision: Revision) => ({ ...defaultRead, atRevision });

/** Reads each page from a different node. */
async function list(atRevision: Revision, token: string, services: readonly string[] = []) {
  const found: Snapshot[] = [];
  const selector = { ...defaultSelector, namespace: '*', services };
  for (let pageToken = '', page = 0; ; page++) {
    const id = cluster.ids[page % cluster.ids.length] ?? '';
    const read = pageToken === '' ? at(atRevision) : defaultRead;
    const input = { selector, read, pageSize: 5, pageToken };
    const opened = openInstanceList(contextOf(id), input, callerWith(token)).then((open) =>
      runSteps(open.read()),
    );
    const { items, revision: actual, nextPageToken } = await cluster.finish(opened);
    expect(actual).toBe(atRevision);
    found.push(...items.map(snapshotOf));
    if (nextPageToken === '') return found;
    pageToken = nextPageToken;
  }
}

test('the journal is read once for all pages of a listing', async () => {
  const { node } = cluster.running('n1');
  const scope = { namespace: 'one', services: ['pay', 'web'] };
  const overlay = async () =>
    runSteps((await cluster.finish(node.pinFromJournal(revision(50), scope))).undoOverlay());
  const first = await overlay();
  expect([...(first?.namespaces.keys() ?? [])]).toEqual(['one']);
  expect(await overlay()).toBe(first);
});

test('lists, service names and single instances match any past revision', async () => {
  expect(cluster.node('n1').watches.changesAbove(revision(1))).toBeUndefined();
  for (const [past, all] of history) {
    if (past % 7 !== 0) continue;
    expect(await list(past, admin)).toEqual(sorted(all));
    const ofWeb = all.filter(({ serviceName }) => serviceName === 'web');
    expect(await list(past, admin, ['web'])).toEqual(sorted(ofWeb));
    // A client limited to one service sees only that service's past state.
    const seenByPrincipal = ofWeb.filter(({ namespace }) => namespace === 'one');
    expect(await list(past, principal)).toEqual(sorted(seenByPrincipal));

    const input = { namespace: '*', read: at(past), pageSize: 0, pageToken: '' };
    const names = openServiceList(contextOf('n2'), input, callerWith(admin), () => 1);
    const { items } = await cluster.finish(names.then((open) => runSteps(open.read())));
    const totals = items.map(
      ({ namespace, serviceName, total }) => `${namespace} ${serviceName} ${total}`,
    );
    const counted = new Map<string, number>();
    for (const one of sorted(all)) {
      const name = `${one.namespace} ${one.serviceName}`;
      counted.set(name, (counted.get(name) ?? 0) + 1);
    }
    expect(totals).toEqual([...counted].map(([name, total]) => `${name} ${total}`));

    const found = await Promise.all(
      ['i-3', 'i-4'].map((instanceId) => {
        const request = { namespace: 'one', instanceId, read: at(past) };
        const response = getInstance(contextOf('n3'), request, callerWith(admin));
        return cluster.finish(
          response.then(
            ({ instance = [] }) => Buffer.from(instance).toString('hex'),
            ({ code }) => code,
          ),
        );
      }),
    );
    const expected = ['i-3', 'i-4'].map(
      (id) =>
        all.find((one) => one.namespace === 'one' && one.instanceId === id)?.encoded ?? 'notFound',
    );
    expect(found).toEqual(expected);
  }
});

test('rejects a future revision, and a watch at a past revision', async () => {
  const context = contextOf('n1');
  const listAt = (atRevision: number): Promise<unknown> => {
    const read = at(revision(atRevision));
    const input = { selector: defaultSelector, read, pageSize: 0, pageToken: '' };
    return cluster.finish(openInstanceList(context, input, callerWith(admin)));
  };
  await expect(listAt(9999)).rejects.toThrow(
    /at_revision: 9999 is a future revision, the newest revision is \d+/,
  );
  const watch = openWatch(
    context,
    {
      selector: undefined,
      resumeToken: '',
      acknowledge: revision(0),
      read: at(revision(3)),
      acknowledges: false,
    },
    callerWith(admin),
    { format: { kind: 'none' } as never, sink: { write: () => true, end: () => undefined } },
  );
  await expect(watch).rejects.toThrow('read.at_revision');
  expect(
    decodeInstance(Buffer.from(history.get(revision(1))?.[0]?.encoded ?? '', 'hex')).port,
  ).toBe(1);
});
