// The SDK's registry interface on the simulated cluster, with the real failover and API handlers. Its
// watch polls stale reads, so it lags and skips changes as much as a real one can.
import { unaryCalls } from '../../../src/api/call-table.ts';
import { decoderOf } from '../../../src/api/grpc/request-decoder.ts';
import { encoderOf } from '../../../src/api/grpc/response-encoder.ts';
import { heartbeat } from '../../../src/api/handlers/heartbeats.ts';
import { ClientError } from '../../../src/client/core/errors/client-error.ts';
import type { RegistryApi } from '../../../src/client/core/registry-api.ts';
import type { CallContext } from '../../../src/client/core/registry-client.ts';
import { withFailover } from '../../../src/client/core/calls/retry.ts';
import type { ClientRuntime } from '../../../src/client/core/runtime.ts';
import { toClientError, toProto } from '../../../src/client/testing/record-conversion.ts';
import type { Clock } from '../../../src/core/ports/ports.ts';
import type { RegistryNode } from '../../../src/core/ports/registry-node.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import { clientConstructors } from '../../../src/shared/schema/clients.ts';
import { defaultLimits } from '../../support/default-limits.ts';
import type { Simulation } from '../simulation.ts';
import { callerOf, Guard } from './guard.ts';
import { SimApi } from './sim-api.ts';

const POLL_MS = 100;
const TIMEOUT_MS = 10_000;
const FINAL = new Set(['alreadyExists', 'notFound', 'failedPrecondition', 'invalidArgument']);

/** The faults of a client's connections. */
export interface Link {
  isCut: boolean;
  responseDelayMs: number;
}

export const runtimeOf = (clock: Clock, random: Random): ClientRuntime => ({
  now: () => clock.now(),
  unixNow: () => clock.unixNow(),
  random: () => random.next(),
  sleep: (delayMs, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted) return resolve();
      const wake = (): void => {
        cancel();
        signal?.removeEventListener('abort', wake);
        resolve();
      };
      const cancel = clock.after(delayMs, wake);
      signal?.addEventListener('abort', wake);
    }),
});

function caller(sim: Simulation, runtime: ClientRuntime, link: Link, random: Random) {
  const fail = (guarantee: string, evidence: string): void =>
    void sim.violations.push({ guarantee, evidence });
  const api = new SimApi({ timeline: sim.timeline, random, fail });
  return <T>(run: (node: RegistryNode) => Promise<T>, context: CallContext = {}): Promise<T> => {
    const first = random.integer(0, sim.machines.length);
    const route = (): string[] =>
      sim.machines.map((_, at) => String((first + at) % sim.machines.length));
    const options = {
      timeoutMs: TIMEOUT_MS,
      ...context,
      signal: context.signal ?? context.stopRetries,
    };
    return withFailover({ ...options, route, runtime }, async (at, timeoutMs) => {
      const machine = defined(sim.machines[Number(at)], 'a machine');
      const reply = link.isCut ? undefined : await api.call(machine, timeoutMs, run);
      await runtime.sleep(reply === undefined ? timeoutMs : link.responseDelayMs);
      if (reply?.kind === 'value') return reply.value;
      if (reply?.kind === 'refused' && FINAL.has(reply.error.code))
        throw toClientError(reply.error);
      throw new ClientError('no response', { fate: 'unknown', status: 'UNAVAILABLE' });
    });
  };
}

/** Has only the calls of an election. */
export function sdkApi(
  sim: Simulation,
  runtime: ClientRuntime,
  link: Link,
  random: Random,
): RegistryApi {
  const call = caller(sim, runtime, link, random);
  const guard = new Guard({ timeline: sim.timeline, coverage: sim.coverage, random });
  const { service } = clientConstructors().Registry;
  const unary = (rpc: 'Register' | 'Deregister' | 'SetStatus' | 'GetInstance' | 'History') => {
    const row = defined(
      unaryCalls.find((one) => one.rpc === rpc),
      rpc,
    );
    return (request: never, context?: CallContext) =>
      call(async (node) => {
        const input = decoderOf(row.request)(service[rpc].requestSerialize(request), defaultLimits);
        const output = await row.handler(
          guard.contextOf(node) as never,
          input as never,
          callerOf(''),
        );
        return service[rpc].responseDeserialize(encoderOf(row.response)(output));
      }, context);
  };
  return {
    runtime,
    endpoints: [],
    timeoutMs: TIMEOUT_MS,
    register: unary('Register'),
    deregister: unary('Deregister'),
    setStatus: unary('SetStatus'),
    getInstance: unary('GetInstance'),
    history: unary('History'),
    heartbeat: (request: { beats: object[] }, context?: CallContext) =>
      call(async (node) => {
        const { beats } = decoderOf('HeartbeatRequest')(
          service.Heartbeat.requestSerialize(request),
          defaultLimits,
        );
        const { result } = await heartbeat(guard.contextOf(node), beats, callerOf(''));
        const failures = result.failures.map(({ position, reason }) => ({
          ...request.beats[position],
          reason: reason.toUpperCase(),
        }));
        return { revision: String(result.revision), failures };
      }, context),
    async *watch({ signal }: { signal: AbortSignal }) {
      for (let seen = -1; !signal.aborted; await runtime.sleep(POLL_MS, signal)) {
        const state = await call(
          ({ registry }) =>
            Promise.resolve({ revision: registry.revision, records: [...registry.records()] }),
          { attemptMs: 500 },
        );
        if (state.revision <= seen) continue;
        seen = state.revision;
        const changes = state.records.map((one) => ({ kind: 'PUT', instance: toProto(one) }));
        yield { revision: String(seen), reset: true, more: false, changes };
      }
    },
  } as unknown as RegistryApi;
}
