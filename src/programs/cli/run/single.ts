// `rollcall run --single`: runs the program only while this process holds the service's lease.
import {
  createRegistryApi,
  type Failure,
  type InstanceSpec,
  runCandidate,
  type Tenure,
  uptimeMs,
} from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';
import { activeId, LEASE_TTL_MS } from '../../../shared/model/election/election.ts';
import { newRequestId } from '../options/client-options.ts';
import { untilReachable } from '../until-reachable.ts';
import { Containment } from './containment.ts';
import { isRoot } from './containment-gaps.ts';
import { failureAdvice } from './failure-advice.ts';
import { rejectLaunchers } from './launchers.ts';
import { requireProgram } from './process-host.ts';
import { isStopSignal } from './program-host.ts';
import {
  PORT_WAIT_MS,
  type ServiceOptions,
  waitForPort,
  waitWhileClosed,
  STAYS_STARTING,
  wouldServe,
} from './service.ts';
import {
  DEFAULT_KILL_MS,
  type StopOptions,
  type SupervisedService,
  Supervisor,
} from './supervisor.ts';

/** Throws ConfigError unless the instances can be one candidate, whose program `run` can stop. */
export function checkSingle(
  [instance, ...others]: readonly InstanceSpec[],
  args: readonly string[],
): void {
  if (instance === undefined || others.length > 0)
    throw new ConfigError('--file: --single takes one instance');
  if (instance.permanent)
    throw new ConfigError('permanent: cannot be combined with --single, whose lease must expire');
  if (!wouldServe({ ...instance, port: 1 }))
    throw new ConfigError('--status: cannot be combined with --single, which sets it');
  if (instance.instance_id === activeId(instance.service_name ?? ''))
    throw new ConfigError('--id: names the standby, and must differ on each host: omit it');
  rejectLaunchers(args, isRoot());
}

export interface SingleOptions extends StopOptions {
  /** Exit, instead of standing by, once the program has ended by itself or failed its check. */
  readonly once: boolean;
}

/** Runs until a stop signal. Resolves with the exit code of the program that it stops, or with 0. */
export async function runSingle(
  args: readonly string[],
  service: ServiceOptions,
  options: SingleOptions,
): Promise<number> {
  const { client, context, log, portWaitMs } = service;
  // A standby would otherwise fail only at its takeover.
  requireProgram(args[0] ?? '');
  const stop = new AbortController();
  let supervisor: Supervisor | undefined;
  context.host.onSignal((signal) => {
    supervisor?.onSignal(signal);
    if (isStopSignal(signal)) stop.abort();
  });
  const onOutage = ({ message }: Error): void => log(`not registered yet, retrying: ${message}`);
  const [instance] =
    (await untilReachable(service.instances, context.runtime, stop.signal, onOutage)) ?? [];
  if (instance === undefined) return 0;
  const containment = new Containment(args, log);
  // The successor waits for the program, so every stop has a time limit.
  const stopOptions = { ...options, killAfterMs: options.killAfterMs ?? DEFAULT_KILL_MS };
  let exitCode = 0;
  let code = 0;
  const work = async (tenure: Tenure): Promise<string> => {
    supervisor = new Supervisor(serviceOf(tenure, instance, service), stopOptions, context, log);
    code = await supervise(supervisor, args, { tenure, instance, containment });
    supervisor = undefined;
    const end = `the program exited with code ${code}`;
    if (stop.signal.aborted) exitCode = code;
    else log(options.once ? end : `${end}; it starts again when this process is next active`);
    if (options.once && code === 0 && !tenure.resigning.aborted) stop.abort();
    return end;
  };
  const onFailure = (failure: Failure, count: number): void => {
    if (stop.signal.aborted) return;
    for (const line of failureAdvice(failure, { code, count, once: options.once })) log(line);
    if (!options.once) return;
    exitCode = failure.kind === 'ended' ? code : EXIT.failed;
    stop.abort();
  };
  await runCandidate(
    {
      ...options,
      api: { ...createRegistryApi(client), runtime: { ...client.runtime, uptimeMs } },
      instance: { ...instance, ttl_ms: instance.ttl_ms || LEASE_TTL_MS },
      newRequestId: () => newRequestId(context),
      startupMs: portWaitMs,
      report: (_, message) => log(printable(message)),
      onDeadline: (deadlineMs) => containment.killIn(() => deadlineMs - context.runtime.now()),
      warn: (_, message) => log(printable(`warning: ${message}`)),
      onFailure,
      work,
    },
    stop.signal,
  ).finally(() => containment.close());
  return exitCode;
}

interface Run {
  readonly tenure: Tenure;
  readonly instance: InstanceSpec;
  readonly containment: Containment;
}

function supervise(
  supervisor: Supervisor,
  args: readonly string[],
  { tenure, instance, containment }: Run,
): Promise<number> {
  tenure.signal.addEventListener('abort', () => supervisor.stop());
  tenure.overdue.addEventListener(
    'abort',
    () => void supervisor.kill('the lease is about to expire'),
  );
  return supervisor.run(args, instance.service_name, {
    environment: { ROLLCALL_FENCING_TOKEN: tenure.token },
    containment,
  });
}

function serviceOf(
  tenure: Tenure,
  instance: InstanceSpec,
  { context, log, portWaitMs = Infinity }: ServiceOptions,
): SupervisedService {
  const serve = async (): Promise<void> => {
    const startMs = context.runtime.now();
    const firstEndMs = startMs + Math.min(PORT_WAIT_MS, portWaitMs);
    const { resigning } = tenure;
    const state = instance.port
      ? await waitForPort(instance, firstEndMs, context, resigning)
      : 'open';
    const fact = `port ${instance.port} is not accepting connections`;
    if (state === 'closed' && portWaitMs > PORT_WAIT_MS) {
      log(`${fact}; ${STAYS_STARTING}`);
      await waitWhileClosed(instance, startMs + portWaitMs, context, resigning);
    } else if (state !== 'open') log(`${fact}; serving anyway`);
    await tenure.serve();
  };
  return {
    start: () => void serve(),
    async handOver({ reason, cancel }) {
      // There is a reason if the program has exited before its descendants.
      if (reason) tenure.resign(reason, 'ended');
      else tenure.resign('the process is stopping');
      await Promise.race([aborted(tenure.signal), aborted(cancel)]);
      return true;
    },
    deregister: () => Promise.resolve(),
  };
}

const aborted = (signal: AbortSignal): Promise<unknown> =>
  signal.aborted
    ? Promise.resolve()
    : new Promise((resolve) => signal.addEventListener('abort', resolve));
