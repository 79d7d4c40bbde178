// Model-based tests: the registry and a reference model give the same results and state for the
// same commands, and the hash is the same on all nodes and after restarts (G4, G10, G12).
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  decodeInstance,
  type InstanceRecord,
  type Registry,
} from '../../../../src/core/registry/index.ts';
import { hashOfRecords } from '../../../support/records-hash.ts';
import { forAll } from '../../../support/properties.ts';
import {
  HISTORY_LIMITS as limits,
  history,
  INSTANCES,
  level,
  NAMESPACES,
} from './arbitrary-command.ts';
import { hex, selectorOf, sessionOf, NO_LIMIT } from './fixtures.ts';
import type { NaiveInstance } from './naive-instance.ts';
import { NaiveRegistry } from './naive-registry.ts';

function plain(record: InstanceRecord): NaiveInstance {
  const { namespace, serviceName, instanceId, lifecycle, maintenance, status } = record;
  const { generation, revision, registeredAtMs, health } = record;
  const checks = health?.checks ?? [];
  return {
    agent: '',
    agentReason: undefined,
    namespace,
    serviceName,
    instanceId,
    body: hex(record.encoded.subarray(0, record.bodyLength)),
    host: decodeInstance(record.encoded).host,
    port: decodeInstance(record.encoded).port,
    lifecycle,
    maintenance,
    removeAtMs: health?.removeAtMs,
    verdicts: new Map(checks.map(({ name, result }) => [name, result])),
    failingSinceMs: health?.failingSinceMs,
    status,
    generation,
    revision,
    registeredAtMs,
  };
}

/** Asserts that every kind of read agrees with the model. */
function expectSameState(registry: Registry, model: NaiveRegistry): void {
  expect(registry.revision).toBe(model.revision);
  expect(registry.meta().registryTimeMs).toBe(model.timeMs);
  expect(registry.instanceCount).toBe(model.instances.size);
  const seen = [...registry.records()];
  expect(seen).toHaveLength(model.instances.size);
  for (const namespace of NAMESPACES) {
    for (const instanceId of INSTANCES) {
      const record = registry.get(namespace, instanceId);
      expect(record && plain(record)).toEqual(model.instances.get(`${namespace}/${instanceId}`));
    }
  }
  const listed = registry.list(selectorOf({ namespace: '*' }), undefined, NO_LIMIT).records;
  expect(listed.map(plain)).toEqual(
    [...model.instances.values()].toSorted((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1)),
  );
  const { services } = registry.services('*', undefined, 100);
  expect(
    new Map(services.map((one) => [`${one.namespace}/${one.serviceName}`, one.revision])),
  ).toEqual(model.services);
}

function keyOf(one: NaiveInstance): string {
  return `${one.namespace} ${one.serviceName} ${one.instanceId}`;
}

describe('the state machine', () => {
  test('matches the results and state of the model after each command', async () => {
    const kinds = new Map<string, number>();
    await forAll([history, level], { numRuns: 200 }, (commands, at) => {
      const { registry } = sessionOf(limits, undefined, at);
      const model = new NaiveRegistry(limits);
      model.level = at;
      for (const command of commands) {
        const before = model.revision;
        const predicted = registry.resultIfUnchanged(command.body);
        const { result, group } = registry.apply(command);
        expect(result).toEqual(model.apply(command));
        kinds.set(result.kind, (kinds.get(result.kind) ?? 0) + 1);
        expect(group?.revision).toBe(model.revision === before ? undefined : model.revision);
        if (command.header.requestId === '') {
          // The override of an unregistered instance changes without a change group.
          const moved = result.kind === 'statusSet' && predicted === undefined;
          expect(predicted).toEqual(group === undefined && !moved ? result : undefined);
        }
      }
      expectSameState(registry, model);
    });
    // Every kind of result must have occurred for the comparison to be meaningful.
    expect(kinds.size).toBe(10);
    for (const [kind, count] of kinds) expect(count, kind).toBeGreaterThan(20);
  });

  test('uses the limits in the command, regardless of node configuration (G12)', async () => {
    await forAll([history], { numRuns: 50 }, (commands) => {
      const configured = sessionOf(limits).registry;
      const other = sessionOf({ maxInstances: 1, dedupWindowMs: 1 }).registry;
      for (const command of commands) {
        expect(other.apply(command).result).toEqual(configured.apply(command).result);
      }
      expect(other.meta()).toEqual(configured.meta());
    });
  });

  test('a change group is exactly the difference between two states, each instance once', async () => {
    await forAll([history], { numRuns: 100 }, (commands) => {
      const { registry } = sessionOf(limits);
      const model = new NaiveRegistry(limits);
      for (const command of commands) {
        const before = new Map(model.instances);
        model.apply(command);
        const { group } = registry.apply(command);
        const replayed = new Map(before);
        for (const change of group?.changes ?? []) {
          const record = change.after ?? change.before;
          if (record === undefined) throw new Error('a change has a record');
          const key = `${record.namespace}/${record.instanceId}`;
          expect(change.before && plain(change.before)).toEqual(before.get(key));
          expect(change.actor).toBe('');
          if (change.after === undefined) replayed.delete(key);
          else replayed.set(key, plain(change.after));
        }
        expect(replayed).toEqual(model.instances);
      }
    });
  });

  test('the encoded instance agrees with the record', async () => {
    await forAll([history], { numRuns: 100 }, (commands) => {
      const { registry } = sessionOf(limits);
      for (const command of commands) registry.apply(command);
      for (const record of registry.records()) {
        expect(decodeInstance(record.encoded)).toMatchObject({
          namespace: record.namespace,
          serviceName: record.serviceName,
          instanceId: record.instanceId,
          lifecycle: record.lifecycle,
          maintenance: record.maintenance,
          status: record.status,
          ttlMs: record.ttlMs,
          generation: record.generation,
          revision: record.revision,
          registeredAtMs: record.registeredAtMs,
          lastHeartbeatMs: record.lastHeartbeatMs,
        });
      }
    });
  });
});

describe('G12: convergence', () => {
  test('nodes that restart and flush at any time keep the hash of a node that never does', async () => {
    await forAll(
      [history, level, fc.array(fc.nat({ max: 3 }))],
      { numRuns: 200 },
      (commands, at, actions) => {
        const steady = sessionOf(limits, undefined, at);
        let restarting = sessionOf(limits, undefined, at);
        for (const [index, command] of commands.entries()) {
          const expected = steady.registry.apply(command);
          const action = actions[index % Math.max(1, actions.length)] ?? 0;
          expect(restarting.registry.apply(command)).toEqual(expected);
          expect(restarting.registry.meta()).toEqual(steady.registry.meta());
          if (action === 1) restarting.contents();
          if (action === 2) restarting = sessionOf(limits, restarting.contents());
          if (action === 3) expect(restarting.registry.scrub(4)).toBe(0);
        }
        // The records are identical, regardless of restarts.
        const { records, meta } = steady.contents();
        expect(restarting.contents().records).toEqual(records);
        expect(hashOfRecords(records, meta)).toBe(meta.hash);
        expect(restarting.registry.services('*', undefined, 100)).toEqual(
          steady.registry.services('*', undefined, 100),
        );
      },
    );
  });

  test('the dirty list holds each changed record once with its latest value, then is empty', async () => {
    await forAll([history], { numRuns: 100 }, (commands) => {
      const { registry } = sessionOf(limits);
      for (const command of commands) registry.apply(command);
      const dirty = registry.takeDirty();
      expect(new Set(dirty.map((record) => record.key)).size).toBe(dirty.length);
      const meta = registry.meta();
      const records = dirty.filter((record) => record.value !== undefined);
      expect(hashOfRecords(records, meta)).toBe(meta.hash);
      expect(registry.takeDirty()).toEqual([]);
    });
  });
});
