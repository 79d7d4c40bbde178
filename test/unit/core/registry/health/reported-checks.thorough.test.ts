// Command level 12: reported checks, results that survive a re-registration, removal timeouts of
// single checks, and agents.
import { AGENT_MAINTENANCE } from '../../../../../src/shared/model/health/condition.ts';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  AGENT_BATCH,
  type CheckStatus,
  type CommandBody,
  decodeCommand,
  EMPTY_HTTP_TARGET,
  encodeCommand,
  type HealthCheck,
  requiredLevel,
} from '../../../../../src/core/registry/index.ts';
import { forAll } from '../../../../support/properties.ts';
import { fixtureOf } from '../access-fixture.ts';
import {
  agentMaintenance,
  checkOf,
  commandOf,
  deregister,
  expire,
  type ItemFields,
  register,
  registerBatch,
  report,
  reportedCheck,
  rev,
  type Session,
  sessionOf,
  verdict,
  verdicts,
} from '../fixtures.ts';

const atLevel = (level = 12): Session => sessionOf({}, undefined, level);
const withChecks = (...checks: readonly HealthCheck[]): CommandBody =>
  register({ ttlMs: 0, checks });
const ownedBy = (agent: string, instanceId: string): ItemFields => ({
  instanceId,
  ttlMs: 0,
  permanent: true,
  origin: { source: 'consul', agent, details: '{}' },
});

/** The instance's status, then `name=status` for each check. */
function summary({ registry }: Session, instanceId = 'a'): string {
  const record = registry.get('default', instanceId);
  const checks = record?.health?.checks.map(({ name, result }) => `${name}=${result?.status}`);
  return [record?.status ?? 'gone', ...(checks ?? [])].join(' ');
}

test.for<[string, CommandBody]>([
  ['a permanent instance', register({ ttlMs: 0, permanent: true })],
  ['an origin', register({ origin: { source: 'consul', agent: '', details: '' } })],
  ['a reported check', withChecks(reportedCheck('up'))],
  ['an initial status', withChecks(checkOf('tcp', { initialStatus: 'healthy' }))],
  ['a check address', withChecks(checkOf('tcp', { address: '10.0.0.2' }))],
  ['a removal timeout', withChecks(checkOf('tcp', { deregisterAfterMs: 1 }))],
  ['a long timeout', withChecks(checkOf('tcp', { timeoutMs: 10_001 }))],
  ['a body', withChecks(checkOf('http', { target: { ...EMPTY_HTTP_TARGET, body: '{}' } }))],
  ['redirects', withChecks(checkOf('http', { target: { ...EMPTY_HTTP_TARGET, maxRedirects: 1 } }))],
  ['a warning', verdicts(verdict('a', 1, 'warning'))],
  ['a report', report('a', 'up', 'warning', 'slow')],
  ['maintenance of an agent', agentMaintenance('h1', '')],
  ['the end of maintenance', agentMaintenance('h1', undefined)],
])('%s needs level 12 and survives the log', ([, body]) => {
  expect(requiredLevel(body)).toBe(12);
  const bytes = encodeCommand(commandOf(body));
  const decoded = decodeCommand(bytes);
  expect(requiredLevel(decoded.body)).toBe(12);
  expect(encodeCommand(decoded)).toEqual(bytes);
});

describe('a report', () => {
  test('changes the registry only if the status changes', () => {
    const session = atLevel();
    session.apply(withChecks(reportedCheck('up')));
    expect(summary(session)).toBe('starting up=undefined');
    session.apply(report('a', 'up', 'warning', 'slow'));
    expect(summary(session)).toBe('healthy up=warning');
    expect(session.apply(report('a', 'up', 'warning', 'slower')).group).toBeUndefined();
    const { group } = session.apply(report('a', 'up', 'unhealthy', 'down'));
    expect(group?.changes).toMatchObject([{ reason: 'checks_failed', after: { generation: 1 } }]);
    expect(group?.changes[0]?.after?.health?.checks[0]?.result?.output).toBe('down');
  });

  test('is rejected for an active or unknown check, and for another generation', () => {
    const { apply } = atLevel();
    apply(withChecks(reportedCheck('up'), checkOf('tcp')));
    for (const [id, check] of [
      ['a', 'tcp'],
      ['a', 'other'],
      ['b', 'up'],
    ] as const) {
      expect(apply(report(id, check, 'healthy')).result.kind).toBe('notFound');
    }
    const stale = { ...report('a', 'up', 'healthy'), generation: rev(7) };
    expect(apply(stale).result).toMatchObject({ kind: 'generationNotCurrent', current: 1 });
  });

  test('needs the register permission, and does not reveal a hidden instance', () => {
    const { send } = fixtureOf({
      owner: 'register:default/payments',
      reader: 'read:* register:default/web',
      other: 'register:default/web',
    });
    send('owner', withChecks(reportedCheck('up')));
    const body = report('a', 'up', 'healthy');
    expect(send('reader', body).kind).toBe('denied');
    expect(send('other', body)).toEqual(send('other', report('absent', 'up', 'healthy')));
    expect(send('other', { ...body, generation: rev(1) }).kind).toBe('notFound');
    expect(send('owner', body).kind).toBe('statusSet');
  });
});

describe('a re-registration', () => {
  test.for([
    [11, 'starting tcp=undefined b=undefined'],
    [12, 'starting tcp=healthy b=undefined'],
  ] as const)('that adds a check at level %i gives %s', ([level, expected]) => {
    const session = atLevel(level);
    session.apply(withChecks(checkOf('tcp')));
    session.apply(verdicts(verdict('a', 1, 'healthy')));
    session.apply(withChecks(checkOf('tcp'), checkOf('b')));
    expect(summary(session)).toBe(expected);
  });

  const critical = { initialStatus: 'unhealthy' } as const;
  test.for<[string, Partial<HealthCheck>, ItemFields, string]>([
    ['another interval', {}, { checks: [checkOf('tcp', { intervalMs: 5000 })] }, 'undefined'],
    ['another port', {}, { port: 1, checks: [checkOf('tcp')] }, 'undefined'],
    ['a reported check', {}, { checks: [reportedCheck('tcp')] }, 'undefined'],
    [
      'the same initial status',
      critical,
      { port: 1, checks: [checkOf('tcp', critical)] },
      'healthy',
    ],
    [
      'another initial status',
      critical,
      { checks: [checkOf('tcp', { initialStatus: 'warning' })] },
      'warning',
    ],
  ])('with %s', ([, first, second, expected]) => {
    const session = atLevel();
    session.apply(withChecks(checkOf('tcp', first)));
    session.apply(verdicts(verdict('a', 1, 'healthy')));
    session.apply(register({ ttlMs: 0, ...second }));
    expect(summary(session)).toContain(`tcp=${expected}`);
  });
});

test('a removal for failed checks needs a failing check that has a removal timeout', () => {
  const session = atLevel();
  const timed = reportedCheck('timed', 0, { initialStatus: 'healthy', deregisterAfterMs: 60_000 });
  session.apply(withChecks(timed, reportedCheck('other', 0, { initialStatus: 'unhealthy' })));
  const removal = { ...expire(['a', 1]), reason: 'checks_failed' } as const;
  expect(session.apply(removal).result).toMatchObject({ count: 0 });
  const { group } = session.apply(report('a', 'timed', 'unhealthy'), { registryTimeMs: 500 });
  expect(group?.changes[0]?.after?.health).toMatchObject({
    failingSinceMs: 0,
    checks: [{ removal: { failingSinceMs: 500 } }, {}],
  });
  expect(session.apply(removal).result).toMatchObject({ count: 1 });
});

test('a virtual address gets the first port that is not 0', () => {
  const { apply, registry } = atLevel();
  apply({ kind: 'allocateVirtualAddresses', range: { first: 0x7f400000, bits: 12 } });
  apply(register({ ...ownedBy('h1', 'a'), port: 0 }));
  apply(register({ instanceId: 'b', port: 81 }));
  apply(register({ instanceId: 'c', port: 82 }));
  expect(registry.virtualIps.of('default', 'payments')?.port).toBe(81);
});

describe('maintenance of an agent', () => {
  test('changes a bounded number of instances per command', () => {
    const { apply } = atLevel();
    apply(
      registerBatch(...Array.from({ length: AGENT_BATCH + 1 }, (_, n) => ownedBy('h1', `i${n}`))),
    );
    const results = [1, 2, 3].map(() => apply(agentMaintenance('h1', 'disk')).result);
    expect(results).toMatchObject([{ count: AGENT_BATCH }, { count: 1 }, { count: 0 }]);
  });

  test('needs the register permission for the whole namespace', () => {
    const { send } = fixtureOf({ one: 'register:default/web', all: 'register:default/*' });
    expect(send('one', agentMaintenance('h1', '')).kind).toBe('denied');
    expect(send('all', agentMaintenance('h1', '')).kind).toBe('updated');
  });
});

const id = fc.constantFrom('a', 'b');
const agent = fc.constantFrom('h1', 'h2');
const checkName = fc.constantFrom('x', 'y');
const status = fc.constantFrom<CheckStatus>('healthy', 'warning', 'unhealthy');
const step = fc.oneof(
  fc.record({ do: fc.constant('register' as const), id, agent, names: fc.uniqueArray(checkName) }),
  fc.record({ do: fc.constant('report' as const), id, checkName, status }),
  fc.record({ do: fc.constant('flag' as const), agent, isOn: fc.boolean() }),
  fc.record({ do: fc.constant('deregister' as const), id }),
);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** The expected state, in which every check starts critical. */
class Model {
  readonly instances = new Map<string, { agent: string; checks: Map<string, CheckStatus> }>();
  readonly #flags = new Set<string>();

  /** Applies the step and returns its command. */
  apply(one: Step): CommandBody {
    if (one.do === 'flag') {
      this.#flags[one.isOn ? 'add' : 'delete'](one.agent);
      return agentMaintenance(one.agent, one.isOn ? 'disk' : undefined);
    }
    const known = this.instances.get(one.id)?.checks;
    if (one.do === 'deregister') {
      this.instances.delete(one.id);
      return deregister(one.id);
    }
    if (one.do === 'report') {
      if (known?.has(one.checkName) === true) known.set(one.checkName, one.status);
      return report(one.id, one.checkName, one.status);
    }
    const checks = new Map(one.names.map((name) => [name, known?.get(name) ?? 'unhealthy']));
    this.instances.set(one.id, { agent: one.agent, checks });
    const options = { initialStatus: 'unhealthy', deregisterAfterMs: 60_000 } as const;
    const definitions = one.names.map((name) => reportedCheck(name, 5000, options));
    return register({ ...ownedBy(one.agent, one.id), checks: definitions });
  }

  summary(instanceId: string): string {
    const instance = this.instances.get(instanceId);
    if (instance === undefined) return 'gone';
    const checks = [...instance.checks];
    if (this.#flags.has(instance.agent)) checks.push([AGENT_MAINTENANCE, 'unhealthy']);
    const fails = checks.some(([, value]) => value === 'unhealthy');
    return [fails ? 'unhealthy' : 'healthy', ...checks.map((pair) => pair.join('='))].join(' ');
  }
}

test('reports and agents match a model, and a node that restarts after every command (G12)', async () => {
  await forAll([fc.array(step, { maxLength: 30, size: 'max' })], { numRuns: 60 }, (steps) => {
    const model = new Model();
    const steady = atLevel();
    let restarting = atLevel();
    for (const [registryTimeMs, one] of steps.entries()) {
      const body = model.apply(one);
      const outcome = steady.apply(body, { registryTimeMs });
      expect(restarting.apply(body, { registryTimeMs })).toEqual(outcome);
      restarting = sessionOf({}, restarting.contents());
      expect(restarting.registry.scrub(100)).toBe(0);
      expect(restarting.registry.meta()).toEqual(steady.registry.meta());
      for (const name of ['a', 'b']) expect(summary(steady, name)).toBe(model.summary(name));
      const owners = [...model.instances].map(([name, owner]) => `${owner.agent}/${name}`);
      for (const { agents } of [steady.registry, restarting.registry]) {
        const indexed = [...agents.names('default')].flatMap((name) =>
          Array.from(agents.instances('default', name), (record) => `${name}/${record.instanceId}`),
        );
        expect(indexed.toSorted()).toEqual(owners.toSorted());
      }
    }
  });
});
