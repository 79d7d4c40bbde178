// `Rollcall.runActive`: a candidate whose work is a function of the application.
import type { Server } from 'node:net';
import { LEASE_TTL_MS, WORKER } from '../../shared/model/election/election.ts';
import type { EmitEvent } from '../core/events.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { validNamespace } from '../core/options/names.ts';
import { randomHex } from '../core/process.ts';
import { buildInstance, withoutWildcardHost } from '../registration/definition.ts';
import { type OtherServer, untilListening } from '../registration/server-address.ts';
import { DRAIN_MS, parseTimeout, parseTimeouts, Shutdown } from '../registration/shutdown.ts';
import { shutDownOnSignal } from '../registration/signals.ts';
import type { ActiveOptions, ActiveWork } from '../registration/options.ts';
import { type CandidateOptions, runCandidate } from './candidate.ts';
import type { Failure, Tenure } from './holder.ts';

const STOP_TIMEOUT_MS = 30_000;

const REMEDIES: Partial<Record<Failure['kind'], string>> = {
  ended: 'that resigns, so keep its promise pending until signal is aborted',
  check: 'see why with rollcall history',
  startup: 'the next attempt gets twice as long; see the result with rollcall history',
};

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
  const stopTimeoutMs = parseTimeout('stopTimeoutMs', options.stopTimeoutMs) ?? STOP_TIMEOUT_MS;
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
        stopTimeoutMs,
        ...reporters(service, emit),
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

function reporters(
  service: string,
  emit: EmitEvent,
): Pick<CandidateOptions, 'report' | 'warn' | 'onFailure'> {
  const warn = (problem: string, message: string): void =>
    emit({ kind: 'election', service, state: 'error', message, problem });
  return {
    report: (state, message) => emit({ kind: 'election', service, state, message }),
    warn,
    onFailure: ({ kind, text }) => warn(kind, [text, REMEDIES[kind] ?? []].flat().join(': ')),
  };
}

async function runWork(work: ActiveWork, tenure: Tenure, shutdown: Shutdown): Promise<string> {
  const { token, signal, resigning, overdue } = tenure;
  // A keep-alive connection would tie its client to the former holder.
  shutdown.keepConnections();
  resigning.addEventListener('abort', () => shutdown.drainConnections(() => !signal.aborted));
  const deadline = new Promise<never>((_, reject) => {
    overdue.addEventListener('abort', () =>
      reject(new Error(`${String(overdue.reason)}: exit the process`)),
    );
  });
  void tenure.serve();
  try {
    await Promise.race([work({ token, signal }), deadline]);
  } catch (error) {
    if (!signal.aborted || (error as Error | undefined)?.name !== 'AbortError') throw error;
  }
  return 'the function of runActive returned before its signal was aborted';
}
