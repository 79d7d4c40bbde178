// `rollcall watch`: streams committed changes until interrupted, failing over between nodes.
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { reachesRevision, startsSnapshot } from '../../../shared/model/protocol/watch-reducer.ts';
import { type Command, Option } from 'commander';
import { Outage, watch } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import type { Change__Output } from '../../../shared/schema/gen/rollcall/v1/Change.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import {
  addClientOptions,
  durationArg,
  normalizeNames,
  withClient,
} from '../options/client-options.ts';
import { consistencyOption, type ReadFlags, readOptions } from '../options/read-options.ts';
import type { CliContext } from '../context.ts';
import { warnOfEmptyList } from '../output/empty-list-hint.ts';
import { jsonLine } from '../output/json-output.ts';
import { STALE_AFTER_MS } from '../../../shared/model/protocol/freshness.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { commandWords } from '../watch/command-words.ts';
import { ListDelivery } from '../watch/list-delivery.ts';
import { statusText } from './lists.ts';

interface WatchFlags extends ReadFlags {
  readonly healthy?: true;
  readonly resume?: string;
  /** The program and its arguments. */
  readonly exec?: readonly string[];
  readonly execTimeout?: number;
  readonly output?: string;
}

const MAX_EXEC_MS = 86_400_000;

export function addWatch(program: Command, context: CliContext): void {
  const command = program
    .command('watch')
    .summary('stream changes as they happen')
    .description(
      'Print the current state, then every change. If a node fails or is not current, the stream ' +
        'resumes on another node without gaps or duplicates. With --json, print one line per message, ' +
        'including progress messages.\n' +
        'With --exec, print nothing, but run a program at the start and after changes, with the current list as JSON on its ' +
        'standard input. The command is split into words and run without a shell. Runs never overlap, and a failed run is retried.',
    )
    .argument('[service...]', 'service names (default: all)', normalizeNames)
    .option('--healthy', 'only instances that can receive traffic')
    .addOption(consistencyOption('linearizable, or stale if there is no quorum'))
    .option('--resume <token>', 'resume after the message that carried this token')
    .addOption(
      new Option('--exec <command>', 'program to run with the current list on standard input')
        .argParser(commandWords)
        .conflicts('resume'),
    )
    .option(
      '--exec-timeout <time>',
      'stop and retry a run of --exec that takes longer than this (default: no limit)',
      durationArg('milliseconds', 1, MAX_EXEC_MS),
    );
  addClientOptions(command, { namespace: 'all' }).action(
    (services: readonly string[], flags: WatchFlags) =>
      flags.exec === undefined
        ? printChanges(services, flags, context)
        : execute(flags.exec, services, flags, context),
  );
}

async function printChanges(
  services: readonly string[],
  flags: WatchFlags,
  context: CliContext,
): Promise<void> {
  if (flags.execTimeout !== undefined) throw new ConfigError('--exec-timeout: requires --exec');
  const outputClosed = context.outputClosed();
  let token = flags.resume ?? '';
  await follow(services, flags, context, {
    signal: AbortSignal.any([context.interruption(), outputClosed]),
    onMessage(message) {
      token = message.resume_token;
      if (flags.json === true) return context.print(jsonLine(message));
      for (const line of describeMessage(message, flags.namespace === '*')) context.print(line);
    },
  });
  if (flags.json !== true && token !== '' && !outputClosed.aborted)
    context.warn(`continue with --resume ${token}`);
}

async function execute(
  command: readonly string[],
  services: readonly string[],
  flags: WatchFlags,
  context: CliContext,
): Promise<void> {
  if (flags.output === 'yaml') throw new ConfigError('-o yaml: --exec always passes JSON');
  const ended = new AbortController();
  const end = (): void => ended.abort();
  // The command has its own session, so it would outlive a hangup of the terminal.
  context.onHangup(end);
  const signal = AbortSignal.any([context.interruption(), ended.signal]);
  const delivery = new ListDelivery({ command, timeoutMs: flags.execTimeout, signal }, context);
  const watching = follow(services, flags, context, {
    signal,
    onMessage: (message) => delivery.apply(message),
  });
  // If either fails, wait until the other has stopped.
  const results = await Promise.allSettled([watching.finally(end), delivery.run().finally(end)]);
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

interface Consumer {
  readonly signal: AbortSignal;
  readonly onMessage: (message: WatchResponse__Output) => void;
}

async function follow(
  services: readonly string[],
  flags: WatchFlags,
  context: CliContext,
  { signal, onMessage }: Consumer,
): Promise<void> {
  const { namespace = '', resume: resumeToken = '' } = flags;
  let isFirst = resumeToken === '';
  // Report an outage once, not on every retry.
  const outage = new Outage({
    onStart: (reason) => context.warn(`the registry is unavailable, retrying: ${reason}`),
    onEnd: () => context.warn('the registry is available again'),
  });
  let [hasFailedOver, rejection] = [false, ''];
  await withClient(flags, context, 'idempotent', async (client) => {
    const messages = watch(client, {
      selector: {
        namespace,
        services: [...services],
        healthy_only: flags.healthy === true,
      },
      resumeToken,
      signal,
      consistency: readOptions(flags).consistency,
      acceptsStale: flags.consistency === undefined,
      onStale: (cause, allFailed) => {
        if (allFailed) outage.markDown(outage, cause);
        else if (!hasFailedOver) context.warn(`${cause.message}; looking for another node`);
        hasFailedOver = true;
      },
      onReconnect: (cause, endpoint, allFailed) => {
        if (allFailed) outage.markDown(outage, cause);
        else if (!hasFailedOver) context.warn(`${cause.message}; resuming on ${endpoint}`);
        hasFailedOver = true;
      },
      onAuthFailure: (reason) => {
        if (reason !== rejection) context.warn(`the watch was rejected, retrying: ${reason}`);
        rejection = reason;
      },
    });
    for await (const message of messages) {
      if (message.age_ms <= STALE_AFTER_MS) {
        outage.markUp(outage);
        hasFailedOver = false;
      }
      if (rejection !== '') context.warn('the watch has resumed');
      rejection = '';
      onMessage(message);
      if (isFirst && message.changes.length === 0) {
        for (const service of services) {
          await warnOfEmptyList(client, { namespace, service, read: readOptions(flags) }, context);
        }
      }
      isFirst = false;
    }
  });
}

/** Formats a message as human-readable lines. A progress message yields none. */
export function describeMessage(
  message: WatchResponse__Output,
  showsNamespace = false,
): readonly string[] {
  const lines = message.changes.map(
    (change) => `${message.revision}  ${describeChange(change, showsNamespace)}`,
  );
  if (!startsSnapshot(message)) return lines;
  const more = reachesRevision(message) ? '' : ', more follow';
  return [
    `${message.revision}  state (${plural(message.changes.length, 'instance')}${more})`,
    ...lines,
  ];
}

function describeChange(change: Change__Output, showsNamespace: boolean): string {
  const { instance } = change;
  if (instance === null) return change.kind.toLowerCase();
  const scope = showsNamespace ? `${instance.namespace}/` : '';
  const name = `${scope}${instance.service_name}/${instance.instance_id}`;
  const line =
    change.kind === 'REMOVE'
      ? `remove  ${name}`
      : `put     ${name}  ${instanceAddress(instance)}  ${statusText(instance)}`;
  const reason = `(${change.reason})`;
  return printable(change.reason === '' || line.endsWith(reason) ? line : `${line}  ${reason}`);
}
