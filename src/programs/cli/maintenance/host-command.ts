// `rollcall maintenance on|off --host`: checks the client's visible scope, runs the steps and
// reports the result. After `on`, exit code 0 means that the machine is drained.
import { seesAllIn } from '../../../shared/model/lifecycle/host-maintenance.ts';
import { type Command, InvalidArgumentError } from 'commander';
import type { RegistryClient } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { parseRules } from '../../../shared/input/access-rules.ts';
import { cleanHost } from '../../../shared/model/values/host.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { MIRROR_KEY, mirrorNameOf } from '../../../shared/model/mirror/mirror-status.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { compareBytewise } from '../../../core/registry/instance/byte-order.ts';
import { batchFailure, keyOf, type Outcome } from '../batch.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { type ClientFlags, normalizeNames, withClient } from '../options/client-options.ts';
import { DEFAULT_DRAIN_MS, type DrainFlags, pendingText } from '../options/drain-option.ts';
import { FORCE_HELP } from '../options/force-option.ts';
import { jsonLine } from '../output/json-output.ts';
import { endAgentFlags } from './agent-flags.ts';
import { endMaintenance, type HostJob, type HostResult, startMaintenance } from './host-steps.ts';
import { Machine } from './machine.ts';

export interface HostFlags extends ClientFlags, DrainFlags {
  readonly host?: readonly string[];
  readonly reason?: string;
  readonly force?: true;
  readonly ignoreNotFound?: true;
  /** False with --no-resolve. */
  readonly resolve: boolean;
}

type Mode = 'on' | 'off';
type Result = HostResult & { readonly agents: readonly Outcome[] };

export const addHostOptions = (command: Command): Command =>
  command
    .option('--host <host>', 'name or address of the machine; may be repeated', hostsArg)
    .option('--no-resolve', 'with --host: compare names as text, without DNS lookups')
    .option('--ignore-not-found', 'with --host: succeed if the machine has no instances')
    .option(
      '--force',
      `with on: ${FORCE_HELP}; with off --host: also end maintenance that was set separately`,
    );

const hostsArg = (text: string, previous: readonly string[] = []): readonly string[] => [
  ...previous,
  ...normalizeNames(text).map((one) => {
    const clean = cleanHost(one);
    if (clean.kind === 'host') return clean.host;
    // The command applies to all ports of the machine.
    throw new InvalidArgumentError(clean.problem.replace(/, and \d+ as the port$/, ''));
  }),
];

/** Throws ConfigError if a flag that needs --host is set. */
export function rejectHostFlags(
  mode: Mode,
  { force, ignoreNotFound, resolve, namespace }: HostFlags,
): void {
  if (namespace === '*') throw new ConfigError('-A: requires --host; for an id, use --namespace');
  const flag =
    (force && mode === 'off' ? '--force' : undefined) ?? (ignoreNotFound && '--ignore-not-found');
  if (flag || !resolve) throw new ConfigError(`${flag ?? '--no-resolve'}: requires --host`);
}

export async function maintainHost(
  mode: Mode,
  flags: HostFlags,
  context: CliContext,
): Promise<void> {
  const { host = [], reason = '', force = false, drainMs = DEFAULT_DRAIN_MS } = flags;
  if (mode === 'off' && flags.drainMs) throw new ConfigError('--drain-ms: applies only to on');
  if (mode === 'on' && drainMs === 0)
    throw new ConfigError('--drain-ms: must be above 0 with --host, which always waits');
  const machine = new Machine(host, flags.resolve, context);
  const namespace = flags.namespace || '*';
  // The outcomes report the errors of the writes, so any other error is that of a read.
  await withClient(flags, context, 'idempotent', async (client) => {
    using _ = context.progress(`finding the instances on ${machine.name}`);
    await requireVisibility(client, namespace);
    const job = { client, context, machine, namespace, reason };
    const agents = mode === 'on' ? [] : await endAgentFlags(job, force);
    const result = await (mode === 'on'
      ? startMaintenance(job, drainMs, force)
      : endMaintenance(job, force));
    report(mode, job, { ...result, agents }, flags);
  });
}

async function requireVisibility(client: RegistryClient, namespace: string): Promise<void> {
  const { closed, own, caller } = await client.access.list({ page_size: 1 });
  if (!closed || own === null) return;
  if (parseRules('allow', own.allow).some((rule) => seesAllIn(rule, namespace))) return;
  const remedy =
    namespace === '*' ? 'read:*, or limit the command with --namespace' : `read:${namespace}/*`;
  throw new CommandFailed(
    `permission_denied: ${caller} may not see all instances on the host, so nothing was changed: use a token with ${remedy}`,
    EXIT.failed,
  );
}

function report(mode: Mode, job: HostJob, result: Result, flags: HostFlags): void {
  const { context, machine } = job;
  const outcomes = result.outcomes.toSorted((a, b) => compareBytewise(keyOf(a), keyOf(b)));
  const failure = failureOf(
    mode,
    job,
    { ...result, outcomes: [...result.agents, ...result.outcomes] },
    flags,
  );
  if (flags.json === true) {
    const summary = { hosts: flags.host, namespace: job.namespace, maintenance: mode === 'on' };
    const agents = result.agents.map(({ namespace, instance_id: agent, outcome, detail }) => ({
      namespace,
      agent,
      outcome,
      detail,
    }));
    context.print(
      jsonLine({ ...summary, complete: failure === undefined, results: outcomes, agents }),
    );
  } else {
    for (const one of result.agents) context.print(printable(`agent ${describe(one)}`));
    for (const one of outcomes) context.print(printable(describe(one)));
  }
  for (const line of [
    ...machine.warnings(result.registered),
    ...scopeWarnings(mode, job, result),
  ]) {
    context.warn(printable(`rollcall: warning: ${line}`));
  }
  if (failure !== undefined) throw failure;
  if (flags.json !== true) context.print(printable(conclusion(mode, job, outcomes, result.agents)));
}

function failureOf(
  mode: Mode,
  { machine, namespace }: HostJob,
  { outcomes, registered, problem: drainProblem }: HostResult,
  { ignoreNotFound }: HostFlags,
): CommandFailed | undefined {
  const inScope = registered.filter((one) => ['*', one.namespace].includes(namespace));
  const isEmpty = outcomes.length === 0 && !inScope.some((one) => machine.includes(one));
  if (isEmpty && ignoreNotFound !== true) {
    const where = namespace === '*' ? '' : ` in namespace ${namespace}`;
    return new CommandFailed(
      `not_found: no instance${where} is registered on ${machine.name}${machine.suggestion(registered)}: see rollcall instances -A, or pass --ignore-not-found`,
      EXIT.failed,
    );
  }
  const failure = batchFailure(outcomes);
  const problem =
    drainProblem ||
    machine.lookupProblem(registered) ||
    (mode === 'on' ? machine.aliasProblem(inScope) : '');
  if (failure === undefined && problem === '') return undefined;
  const state = mode === 'on' ? 'is not safe to reboot' : 'may still have instances in maintenance';
  const message = `${machine.name} ${state}: ${failure?.message ?? problem}`;
  return new CommandFailed(message, failure?.exitCode ?? EXIT.failed);
}

/** Names the traffic that this command has not stopped. */
function scopeWarnings(
  mode: Mode,
  { machine, namespace }: HostJob,
  { registered }: HostResult,
): readonly string[] {
  if (mode === 'off') return [];
  const local = registered.filter((one) => machine.includes(one));
  const mirrors = local.flatMap(
    (one) => mirrorNameOf(one.instance_id, one.metadata[MIRROR_KEY]) ?? [],
  );
  const others = local.flatMap((one) =>
    ['*', one.namespace].includes(namespace) ? [] : one.namespace,
  );
  return [
    ...[...new Set(mirrors)].map(
      (name) => `mirror ${name} imports instances on this host: also drain them in its source`,
    ),
    ...[...new Set(others)].map(
      (name) => `the host also has instances in namespace ${name}, which --namespace excludes`,
    ),
  ];
}

function describe(result: Outcome): string {
  const { outcome, detail, watchers_pending: pending } = result;
  const drain = pendingText(pending ?? undefined, result.blockers);
  const texts: Readonly<Record<string, string>> = {
    on: `maintenance is on; ${drain}`,
    already_on: `maintenance was already on; ${drain}`,
    resigned: `has resigned; ${drain}`,
    off: 'maintenance is off',
    kept: `maintenance stays on: ${detail}`,
    not_registered: 'no longer registered',
    unknown: `outcome unknown: ${detail}`,
  };
  return `${keyOf(result)}: ${texts[outcome] ?? `failed: ${detail}`}`;
}

function conclusion(
  mode: Mode,
  job: HostJob,
  outcomes: readonly Outcome[],
  agents: readonly Outcome[],
): string {
  const { machine, namespace } = job;
  const count = (...names: readonly string[]): string =>
    plural(outcomes.filter(({ outcome }) => names.includes(outcome)).length, 'instance');
  const ended = agents.filter(({ outcome }) => outcome === 'off').length;
  const subject =
    ended === 0 ? count('off') : `${plural(ended, 'agent')}, and separately of ${count('off')}`;
  if (mode === 'off') return `${machine.name}: ended the maintenance of ${subject}`;
  const drained = `${machine.name}: drained ${count('on', 'already_on')}`;
  return namespace === '*'
    ? `${drained}; safe to reboot`
    : `${drained} in namespace ${namespace} only`;
}
