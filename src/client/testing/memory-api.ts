// The RegistryApi of the in-memory registry.
import { type CommandBody, sharedInterval } from '../../core/registry/index.ts';
import type { BeatFailure__Output } from '../../shared/schema/gen/rollcall/v1/BeatFailure.ts';
import type { HeartbeatRequest } from '../../shared/schema/gen/rollcall/v1/HeartbeatRequest.ts';
import type { RegisterRequest } from '../../shared/schema/gen/rollcall/v1/RegisterRequest.ts';
import type { ReportCheckRequest } from '../../shared/schema/gen/rollcall/v1/ReportCheckRequest.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import type { InstanceSpec } from '../registration/registration.ts';
import { expectResult, generationFrom, type MemoryRegistry } from './memory-registry.ts';
import { getInstance, listInstances, listServices } from './memory-lists.ts';
import { explain, history } from './memory-history.ts';
import { toRegisterItem } from './record-conversion.ts';
import {
  CHECK_STATUS_BY_NUMBER,
  CHECK_STATUS_NAMES,
} from '../../shared/model/instance/stored-check.ts';

export function memoryApi(memory: MemoryRegistry): RegistryApi {
  /** Responds asynchronously, like a network call. Rejects during a simulated outage. */
  const call =
    <Request, Response>(handle: (request: Request) => Response | Promise<Response>) =>
    async (request: Request): Promise<Response> => {
      await Promise.resolve();
      if (!memory.isDown) return handle(request);
      throw new ClientError('the registry is unavailable', {
        fate: 'retry',
        status: 'UNAVAILABLE',
      });
    };
  return {
    endpoints: ['127.0.0.1:7400'],
    timeoutMs: 10_000,
    runtime: memory.clock,
    status: () => Promise.resolve({ node_id: 'test', members: [] }),
    watch: (options) => memory.watch(options),
    close: () => undefined,
    register: call(({ instance, request_id: requestId = '', ...condition }) => {
      const { generations, ...rest } = register(
        memory,
        [instance as InstanceSpec],
        requestId,
        condition,
      );
      return { ...rest, generation: generations[0] ?? '0', replaced: null };
    }),
    registerBatch: call(({ instances = [], request_id: requestId = '' }) => {
      const result = register(memory, instances as readonly InstanceSpec[], requestId);
      return { ...result, replaced: [], replaced_count: 0 };
    }),
    deregister: call((request) => {
      const { namespace, instance_id: instanceId = '', request_id, reason = '', drain } = request;
      const generation = generationFrom(request.generation);
      const identity = { namespace: namespace || 'default', instanceId, generation, reason };
      const body = { kind: 'deregister', ...identity } as const;
      return writeAndDrain(memory, body, request_id, drain?.timeout_ms);
    }),
    setStatus: call((request) => {
      const { namespace, instance_id: instanceId = '', request_id, reason = '', status } = request;
      const generation = generationFrom(request.generation);
      const identity = { namespace: namespace || 'default', instanceId, generation, reason };
      const lifecycle =
        status === 'DRAINING' ? 'draining' : status === 'STARTING' ? 'starting' : 'serving';
      const body = { kind: 'setStatus', ...identity, lifecycle, maintenance: undefined } as const;
      return writeAndDrain(memory, body, request_id, request.drain?.timeout_ms);
    }),
    reportCheck: call((request) => reportCheck(memory, request)),
    getInstance: call((request) => getInstance(memory, request)),
    listInstances: call((request) => listInstances(memory, request)),
    listServices: call((request) => listServices(memory, request)),
    explain: call((request) => explain(memory, request)),
    history: call((request) => history(memory, request)),
    heartbeat: call((request) => renew(memory, request)),
  };
}

function register(
  memory: MemoryRegistry,
  instances: readonly InstanceSpec[],
  requestId: string,
  condition?: RegisterRequest,
) {
  const items = instances.map((instance) => toRegisterItem(instance));
  const [item] = items;
  const body: CommandBody =
    item && condition
      ? {
          kind: 'register',
          item,
          ifGeneration: generationFrom(condition.if_generation),
          ...(condition.if_absent && { ifAbsent: true }),
        }
      : { kind: 'registerBatch', items };
  const result = expectResult(memory.write(body, requestId), 'registered');
  for (const { namespace, instanceId } of items) {
    memory.recordHeartbeat(namespace, instanceId);
    memory.startChecks(namespace, instanceId);
  }
  return {
    revision: String(result.revision),
    generations: result.generations.map(String),
    heartbeat_interval_ms: sharedInterval(items.map(({ ttlMs }) => ttlMs)),
  };
}

function reportCheck(memory: MemoryRegistry, request: ReportCheckRequest) {
  const { instance_id: instanceId = '', check = '', output = '' } = request;
  const namespace = request.namespace || 'default';
  const generation = generationFrom(request.generation);
  const number = CHECK_STATUS_NAMES.findIndex((name) => name === request.status);
  const status = CHECK_STATUS_BY_NUMBER[number] ?? 'unhealthy';
  const body = {
    kind: 'reportCheck',
    namespace,
    instanceId,
    generation,
    check,
    status,
    output,
  } as const;
  const { revision } = expectResult(memory.write(body), 'statusSet');
  memory.recordReport(namespace, instanceId, check);
  return { revision: String(revision) };
}

/** Deregister and SetStatus. With a drain, the response waits for the watchers. */
async function writeAndDrain(
  memory: MemoryRegistry,
  body: CommandBody & { readonly kind: 'deregister' | 'setStatus' },
  requestId = '',
  drainMs?: number,
) {
  const kind = body.kind === 'deregister' ? 'deregistered' : 'statusSet';
  const result = expectResult(memory.write(body, requestId), kind);
  const pending =
    drainMs === undefined ? 0 : await memory.awaitDrain(body.instanceId, result.revision, drainMs);
  const existed = result.kind === 'deregistered' && result.existed;
  return { revision: String(result.revision), existed, watchers_pending: pending, blockers: [] };
}

function renew(memory: MemoryRegistry, { beats = [] }: HeartbeatRequest) {
  const failures: BeatFailure__Output[] = [];
  const ttls: number[] = [];
  for (const { namespace: given, instance_id: id = '', generation } of beats) {
    const namespace = given || 'default';
    const current = memory.registry.get(namespace, id);
    const wanted = generationFrom(generation);
    if (current !== undefined && (wanted === 0 || wanted === current.generation)) {
      memory.recordHeartbeat(namespace, id);
      ttls.push(current.ttlMs);
      continue;
    }
    const isFenced = current !== undefined && wanted < current.generation;
    failures.push({ namespace, instance_id: id, reason: isFenced ? 'FENCED' : 'UNKNOWN' });
  }
  const revision = String(memory.registry.revision);
  return { revision, failures, heartbeat_interval_ms: sharedInterval(ttls), membership_index: '0' };
}
