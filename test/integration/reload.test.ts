// Property test of G1, G12 and G13: what is accepted can be reloaded. Commands are drawn from their
// type declarations, with unusual Unicode in every string.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../src/shared/model/levels/command-levels.ts';
import { DEFAULT_LAST_RESORT_MS } from '../../src/shared/model/health/protection.ts';
import { assert } from '../../src/shared/lib/assert.ts';
import { logIndex } from '../../src/shared/lib/ids.ts';
import { DEFAULT_VIRTUAL_RANGE } from '../../src/shared/net/address/ipv4.ts';
import { type Random, seededRandom } from '../../src/shared/lib/random.ts';
import { NODE_SERVICE, nodeRecordId } from '../../src/shared/model/consul/stored-node.ts';
import { decodeChunk, encodeChunk } from '../../src/core/ports/snapshot-stream.ts';
import { PERMISSIONS } from '../../src/core/registry/model/access-rule.ts';
import type { FollowNode } from '../../src/core/registry/model/command.ts';
import {
  type Command,
  type CommandBody,
  type CommandHeader,
  createRegistry,
  decodeCommand,
  decodeInstance,
  encodeCommand,
  type Registry,
  registryDefaults,
  type Selector,
  stateHasher,
  type StoredRecord,
} from '../../src/core/registry/index.ts';
import { VerifiedBackup, writeBackup } from '../../src/core/storage/offline/backup-file.ts';
import { openStateStore } from '../../src/core/storage/state/state-store.ts';
import { decodeMessage, encodeFrames } from '../../src/core/transport/wire.ts';
import { backupParts } from '../support/backups.ts';
import { tempDir } from '../support/disposable.ts';
import { drawInstanceBody } from '../support/field-draws.ts';
import { declarationsIn, drawDeclared, type DrawRules, pick } from '../support/type-draws.ts';
import { unusualText } from '../support/unusual-text.ts';
import { bootstrapGrant } from '../unit/core/registry/access-fixture.ts';
import {
  commandOf,
  itemOf,
  NONE,
  registerBatch,
  reportedCheck,
} from '../unit/core/registry/fixtures.ts';

const declarations = new Map([
  ...declarationsIn('src/shared/model'),
  ...declarationsIn('src/core/registry'),
]);

/** The expected value: only lone surrogates change. */
function wellFormed<T>(value: T): T {
  if (typeof value === 'string') return value.toWellFormed() as T;
  if (Array.isArray(value)) return value.map(wellFormed) as T;
  if (value instanceof Map) return new Map(wellFormed([...value])) as T;
  if (value instanceof Uint8Array) return new Uint8Array(value) as T;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(wellFormed(Object.entries(value))) as T;
}

/** There are few names, so that commands find what earlier ones wrote. */
function rulesFor(random: Random, registry: Registry): DrawRules {
  const text = (): string => unusualText(random);
  const namespace = text();
  const names = [1, 2, 3].map((number) => text() + number);
  const name = (): string => pick(random, names);
  const rules: DrawRules = {
    declarations,
    random,
    text,
    special: {
      ...Object.fromEntries(
        ['instanceId', 'serviceName', 'name', 'check', 'agent'].map((field) => [field, name]),
      ),
      namespace: () => namespace,
      ttlMs: () => pick(random, [0, 0, 1000]),
      ifVersion: () => 1,
      memberLimit: () => pick(random, [1000, 2000]),
      ranges: () => ['10.0.0.0/8'],
      permissions: () => [pick(random, PERMISSIONS)],
      hosts: () => undefined,
      view: () => undefined,
      CheckStatus: () => pick(random, ['healthy', 'warning', 'unhealthy']),
      Ipv4Range: () => DEFAULT_VIRTUAL_RANGE,
      RegistryLimits: () => registryDefaults,
      Revision: () => pick(random, [0, ...Array.from(registry.records(), (one) => one.generation)]),
      Selector: () => ({
        ...(drawDeclared(rules, 'Selector') as Selector),
        healthyOnly: false,
        statuses: [],
      }),
      RegisterItem() {
        const body = drawInstanceBody(rules);
        const item = itemOf(body);
        expect({ permanent: false, origin: undefined, ...decodeInstance(item.body) }).toMatchObject(
          wellFormed(body),
        );
        return item;
      },
    },
  };
  return rules;
}

/** An instance and then its stored node in one revision, which leaves work for a follow-up entry. */
function nodeBatch({ namespace, agent }: FollowNode, { revision }: Registry): CommandBody {
  const owned = { namespace, ttlMs: 0, origin: { source: 's', agent, details: String(revision) } };
  return registerBatch(
    { ...owned, instanceId: agent, checks: [reportedCheck(agent)] },
    {
      ...owned,
      serviceName: NODE_SERVICE,
      instanceId: nodeRecordId(agent),
    },
  );
}

/** Few drawn commands would find their instance, check, service or last resort, so it comes first. */
function* drawBodies(rules: DrawRules, registry: Registry): Generator<CommandBody, never> {
  for (;;) {
    const body = drawBody(rules, registry);
    if (body.kind === 'recordChecks') {
      const target = { namespace: 'checked', instanceId: `i${registry.revision}` };
      yield registerBatch({ ...target, checks: [reportedCheck('up')] });
      const known = { ...target, generation: registry.revision, check: 'up' };
      yield { ...body, items: body.items.flatMap((item) => [item, { ...item, ...known }]) };
      continue;
    }
    if (body.kind === 'expire') {
      const target = { namespace: 'expiring', instanceId: `i${registry.revision}` };
      yield registerBatch(target);
      yield { ...body, items: [...body.items, { ...target, generation: registry.revision }] };
      continue;
    }
    if (body.kind === 'retireService') {
      const [namespace, name] = [body.namespace, `${body.name}${registry.revision}`];
      yield registerBatch({ namespace, serviceName: name, instanceId: name });
      yield { kind: 'deregister', namespace, instanceId: name, generation: NONE, reason: name };
      yield { ...body, name, definitionVersion: 0 };
      continue;
    }
    if (body.kind !== 'endLastResort') {
      yield body;
      continue;
    }
    const [namespace, name] = [body.namespace, `${body.name}${registry.revision}`];
    yield { kind: 'setProtection', isOn: true, lastResortMs: DEFAULT_LAST_RESORT_MS };
    yield registerBatch({ namespace, serviceName: name, instanceId: name, ttlMs: 1000 });
    const connection = 'open' as const;
    const item = { namespace, instanceId: name, generation: registry.revision, connection };
    yield { kind: 'markMissedTtl', items: [{ ...item, removeAtMs: registry.registryTimeMs }] };
    yield { ...body, name };
  }
}

function drawBody(rules: DrawRules, registry: Registry): CommandBody {
  const body = drawDeclared(rules, 'CommandBody') as CommandBody;
  if (body.kind === 'followNode')
    return registry.agents.nextFollowUp() ?? nodeBatch(body, registry);
  // Few drawn reports would name an existing check. This is the one that `nodeBatch` registers.
  if (body.kind === 'reportCheck' && body.updatesOutput)
    return { ...body, check: body.instanceId, generation: NONE };
  // Few drawn generations would be current.
  if (body.kind === 'register' && rules.random.next() < 0.5) return { ...body, ifGeneration: NONE };
  if ('generation' in body && rules.random.next() < 0.5) return { ...body, generation: NONE };
  if (body.kind === 'putDefinition') return { ...body, ifVersion: 0 };
  if ('withCallPolicy' in body) return { ...body, ifVersion: 1 };
  return 'keepsFlag' in body ? { ...body, reason: undefined } : body;
}

function throughLeaderAndLog({ header, body, fingerprint }: Command): Command {
  const sent = { kind: 'writeRequest', id: 1, ...header, body, fingerprint } as const;
  const [payload] = encodeFrames([sent], 1 << 20).flatMap((bytes) => decodeMessage(bytes));
  const frame = payload?.kind === 'frames' ? payload.frames[0] : undefined;
  assert(frame?.kind === 'writeRequest', 'the frame keeps its kind');
  return decodeCommand(encodeCommand({ ...frame, header: { ...header, ...frame } }));
}

/** Passes the state through the state store, a snapshot chunk and a verified backup. */
async function reload(registry: Registry, directory: string, index: number): Promise<Registry> {
  const open = () => openStateStore(join(directory, 'state'), { stateHasher, owner: 'n1' });
  const [meta, appliedIndex] = [registry.meta(), logIndex(index)];
  const configuration = { index: logIndex(1), payload: new Uint8Array(1) };
  const writer = await open();
  await writer.write({
    records: registry.takeDirty(),
    appliedIndex,
    appliedTerm: 1,
    configuration,
    meta,
  });
  await writer.close();
  const reader = await open();
  const chunk = encodeChunk({
    header: undefined,
    records: [...reader.atOpen.records],
    total: undefined,
  });
  await reader.close();
  const file = join(directory, 'backup');
  const received = decodeChunk(chunk, { first: false, last: false }).records;
  await writeBackup(file, backupParts({ records: received, meta }), 'new');
  const backup = await VerifiedBackup.open(file);
  const records: StoredRecord[] = [];
  for await (const block of backup.records()) records.push(...block);
  await backup.close();
  return createRegistry(registryDefaults, { appliedIndex, meta, records });
}

const STEPS = 800;

test.for([1, 2, 3, 4])('a reloaded registry equals one that never was, seed %i', async (seed) => {
  using temp = tempDir('reload');
  const random = seededRandom(seed);
  const reference = createRegistry(registryDefaults);
  let replica = createRegistry(registryDefaults);
  for (const registry of [reference, replica]) {
    registry.raiseLevel(NEWEST_LEVEL);
    registry.apply(commandOf(bootstrapGrant));
  }
  const { revision: grant } = reference;
  const rules = rulesFor(random, reference);
  const bodies = drawBodies(rules, reference);
  const hasWritten = new Map<string, boolean>();
  for (let step = 1; step <= STEPS; step++) {
    const header = drawDeclared(rules, 'CommandHeader') as CommandHeader;
    const command = commandOf(bodies.next().value, {
      ...header,
      grant,
      registryTimeMs: step * 60_000,
    });
    const [expected, logged] = [wellFormed(command), throughLeaderAndLog(command)];
    expect(wellFormed(logged)).toEqual(expected);
    expect(replica.apply(logged).result).toEqual(reference.apply(expected).result);
    if (step === STEPS || random.next() < 0.01) replica = await reload(replica, temp.path, step);
    if (random.next() < 0.1) expect(replica.scrub(Infinity)).toBe(0);
    expect(replica.meta()).toEqual(reference.meta());
    const isWrite = reference.takeDirty().some(({ key }) => !key.startsWith('d/'));
    if (!hasWritten.get(command.body.kind)) hasWritten.set(command.body.kind, isWrite);
  }
  expect([...hasWritten].filter(([, isWrite]) => !isWrite)).toEqual([]);
});
