// An in-memory registry for application tests, with the cluster's rules and a manual clock.
import { instanceFrom, type Instance } from '../discovery/instance.ts';
import type { Logger } from '../core/events.ts';
import { buildInstance, type Definition } from '../registration/definition.ts';
import { Rollcall } from '../rollcall.ts';
import { memoryApi } from './memory-api.ts';
import { expectResult, generationFrom, MemoryRegistry } from './memory-registry.ts';
import { toRegisterItem, toProto } from './record-conversion.ts';
import { ManualClock } from './manual-clock.ts';

export interface TestClientOptions {
  /** Default: `default`. */
  readonly namespace?: string;
  readonly logger?: Logger;
}

/** An instance that the test adds directly, without a server. Expires only if `ttlMs` is set. */
export interface PutInstance extends Definition {
  readonly host: string;
  readonly port: number;
  /** Default: `default`. */
  readonly namespace?: string;
}

export interface TestRegistry {
  /** Creates a client of this registry, like `rollcall()`. Each acts as a separate process. */
  client(options?: TestClientOptions): Rollcall;
  /** Registers or updates an instance, and returns its id. */
  put(service: string, instance: PutInstance): string;
  /**
   * Deregisters an instance, as its owner would. Requests are held for a successor only if it has a
   * `restartTimeoutMs`.
   */
  remove(id: string, how?: { readonly namespace?: string; readonly reason?: string }): void;
  /**
   * Makes the instance's health checks fail with `output` (default `503`). Checks that the cluster
   * would run pass until this is called.
   */
  fail(id: string, output?: string, namespace?: string): void;
  /** Makes the instance's health checks pass again. */
  pass(id: string, namespace?: string): void;
  /** All registered instances, in any status. */
  readonly instances: readonly Instance[];
  /** Simulates an outage: no call succeeds and no change is delivered until `comeBack`. */
  goAway(): void;
  /** Ends the simulated outage. */
  comeBack(): void;
  /**
   * Advances the clock of the registry and its clients by `byMs` milliseconds. Resolves after all
   * timers that became due have run.
   */
  advance(byMs: number): Promise<void>;
}

/** Creates an empty in-memory registry with a manual clock, for application tests. */
export function testRegistry(): TestRegistry {
  const clock = new ManualClock();
  const memory = new MemoryRegistry(clock);
  let counter = 0;
  return {
    client: ({ namespace = 'default', logger } = {}) =>
      new Rollcall({ api: memoryApi(memory), namespace, logger }),
    put(service, { namespace = 'default', ttlMs = 0, ...rest }) {
      const { host, port } = rest;
      const definition = { ...rest, ttlMs };
      const random = (++counter).toString(16).padStart(8, '0');
      const spec = buildInstance({ namespace, service, definition, bound: { host, port } }, random);
      const items = [toRegisterItem(spec, { ttlMs: spec.ttl_ms ?? 0 })];
      memory.recordHeartbeat(namespace, spec.instance_id);
      expectResult(memory.write({ kind: 'registerBatch', items }), 'registered');
      memory.startChecks(namespace, spec.instance_id);
      return spec.instance_id;
    },
    remove(instanceId, { namespace = 'default', reason = '' } = {}) {
      const identity = { namespace, instanceId, generation: generationFrom(), reason };
      expectResult(memory.write({ kind: 'deregister', ...identity }), 'deregistered');
    },
    fail: (id, output = '503', namespace = 'default') =>
      memory.setCheckResult(namespace, id, output),
    pass: (id, namespace = 'default') => memory.passChecks(namespace, id),
    get instances() {
      return [...memory.registry.records()].map((record) => instanceFrom(toProto(record)));
    },
    goAway() {
      memory.isDown = true;
    },
    comeBack() {
      memory.isDown = false;
    },
    advance: (byMs) => clock.advance(byMs),
  };
}
