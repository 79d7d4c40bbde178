// `Rollcall.runActive`: a candidate whose work is a function of the application.
import type { Server } from 'node:net';
import { LEASE_TTL_MS, WORKER } from '../../shared/model/election.ts';
import type { EmitEvent } from '../core/events.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { validNamespace } from '../core/names.ts';
import { randomHex } from '../core/process.ts';
import { buildInstance, withoutWildcardHost } from '../registration/definition.ts';
import { type OtherServer, untilListening } from '../registration/server-address.ts';
import { DRAIN_MS, parseTimeouts, Shutdown } from '../registration/shutdown.ts';
import { shutDownOnSignal } from '../registration/signals.ts';
import type { ActiveOptions, ActiveWork } from '../registration/options.ts';
import { runCandidate } from './candidate.ts';
import type { Tenure } from './holder.ts';

const STARTUP_MS = 30_000;

interface ActiveParts {
  readonly api: RegistryApi;
  readonly namespace: string;
  readonly emit: EmitEvent;
  readonly closed: AbortSignal;
  readonly service: string;
  readonly server: Server | OtherServer | undefined;
  readonly work: ActiveWork;
  readonly resolveHost: (bound: string, stop: AbortSignal) => Promise<string | undefined>;
}

export async function runActive(parts: ActiveParts, options: ActiveOptions): Promise<void> {
  const { api, emit, service, server, work } = parts;
  if (typeof work !== 'function')
    throw new TypeError('work: must be a function; without a server, pass undefined before it');
  if (api.staticState !== undefined)
    throw new TypeError('runActive: fixed() cannot elect an instance: use testRegistry()');
  const namespace = validNamespace(options.namespace ?? parts.namespace);
  const timeouts = parseTimeouts(options);
  const bound = server === undefined ? { host: '::', port: 1 } : await untilListening(server);
  const definition = withoutWildcardHost({ ...options, ttlMs: options.ttlMs || LEASE_TTL_MS });
  const stopping = new AbortController();
  const stop = AbortSignal.any([
    parts.closed,
    stopping.signal,
    ...(options.signal ? [options.signal] : []),
  ]);
  const shutdown: Shutdown = new Shutdown({
    server: server ?? bound,
    close: options.close,
    timeouts: { ...timeouts, minDrainMs: 0 },
    runtime: api.runtime,
    emit,
    id: () => service,
    async deregister() {
      stopping.abort();
      await running.catch(() => undefined);
      return undefined;
    },
  });
  const campaign = async (): Promise<void> => {
    const host = definition.host ?? (await parts.resolveHost(bound.host, stop));
    if (host === undefined) return;
    const input = {
      namespace,
      service,
      definition,
      bound: { ...bound, host },
      ...(server && { server }),
    };
    const { ttl_ms = LEASE_TTL_MS, ...instance } = buildInstance(input, randomHex(4));
    await runCandidate(
      {
        api,
        instance: { ...instance, ttl_ms, ...((server ?? options.port) === undefined && WORKER) },
        newRequestId: () => randomHex(16),
        drainMs: timeouts.drainMs ?? DRAIN_MS,
        minDrainMs: timeouts.minDrainMs ?? 0,
        startupMs: STARTUP_MS,
        report: (state, message) => emit({ kind: 'election', service, state, message }),
        work: (tenure) => runWork(work, tenure, shutdown),
      },
      stop,
    );
  };
  const running = campaign();
  if (options.signals ?? true) shutdown.onFinished(shutDownOnSignal(shutdown));
  const release = api.runtime.keepAlive?.();
  try {
    await running;
  } finally {
    if (!stopping.signal.aborted) shutdown.finish();
    release?.();
  }
}

async function runWork(work: ActiveWork, tenure: Tenure, shutdown: Shutdown): Promise<void> {
  const { token, signal, resigning, overdue } = tenure;
  // A keep-alive connection would tie its client to the former holder.
  shutdown.keepConnections();
  resigning.addEventListener('abort', () => shutdown.drainConnections(() => !signal.aborted));
  const deadline = new Promise<never>((_, reject) => {
    const problem = 'the work did not stop before the end of its lease: exit the process';
    overdue.addEventListener('abort', () => reject(new Error(problem)));
  });
  void tenure.serve();
  try {
    await Promise.race([work({ token, signal }), deadline]);
  } catch (error) {
    if (!signal.aborted || (error as Error | undefined)?.name !== 'AbortError') throw error;
  }
}
