// `rollcall watch`: streams committed changes until interrupted, failing over between nodes.
import type { Command } from 'commander';
import { Outage, watch } from '../../client/index.ts';
import type { Change__Output } from '../../schema/gen/rollcall/v1/Change.ts';
import type { WatchResponse__Output } from '../../schema/gen/rollcall/v1/WatchResponse.ts';
import {
  addClientOptions,
  type ClientFlags,
  normalizeNames,
  withClient,
} from '../options/client-options.ts';
import type { CliContext } from '../context.ts';
import { instanceAddress } from '../options/instance-input.ts';
import { warnOfEmptyList } from '../output/empty-list-hint.ts';
import { jsonLine } from '../output/json-output.ts';
import { printable } from '../../lib/printable.ts';
import { statusText } from './lists.ts';

interface WatchFlags extends ClientFlags {
  readonly healthy?: true;
  readonly resume?: string;
}

export function addWatch(program: Command, context: CliContext): void {
  const command = program
    .command('watch')
    .summary('stream changes as they happen')
    .description(
      'Print the current state, then every change. If a node fails, the stream resumes on ' +
        'another node without gaps or duplicates. With --json, print one line per message, ' +
        'including progress messages.',
    )
    .argument('[service...]', 'service names (default: all)', normalizeNames)
    .option('--healthy', 'only instances that can receive traffic')
    .option('--resume <token>', 'resume after the message that carried this token');
  addClientOptions(command, { namespace: 'all' }).action(
    (services: readonly string[], flags: WatchFlags) => follow(services, flags, context),
  );
}

async function follow(
  services: readonly string[],
  flags: WatchFlags,
  context: CliContext,
): Promise<void> {
  const outputClosed = context.outputClosed();
  const signal = AbortSignal.any([context.interruption(), outputClosed]);
  const { namespace = '' } = flags;
  let token = flags.resume ?? '';
  let isFirst = token === '';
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
      resumeToken: token,
      signal,
      onReconnect: (reason, endpoint, allFailed) => {
        if (allFailed) outage.markDown(outage, reason);
        else if (!hasFailedOver) context.warn(`${reason}; resuming on ${endpoint}`);
        hasFailedOver = true;
      },
      onAuthFailure: (reason) => {
        if (reason !== rejection) context.warn(`the watch was rejected, retrying: ${reason}`);
        rejection = reason;
      },
    });
    for await (const message of messages) {
      token = message.resume_token;
      outage.markUp(outage);
      if (rejection !== '') context.warn('the watch has resumed');
      [hasFailedOver, rejection] = [false, ''];
      if (flags.json === true) context.print(jsonLine(message));
      else for (const line of describeMessage(message)) context.print(line);
      if (isFirst && message.changes.length === 0) {
        for (const service of services) {
          await warnOfEmptyList(client, { namespace, service, read: {} }, context);
        }
      }
      isFirst = false;
    }
  });
  if (flags.json !== true && token !== '' && !outputClosed.aborted)
    context.warn(`continue with --resume ${token}`);
}

/** Formats a message as human-readable lines. A progress message yields none. */
export function describeMessage(message: WatchResponse__Output): readonly string[] {
  const lines = message.changes.map((change) => `${message.revision}  ${describeChange(change)}`);
  if (!message.reset) return lines;
  const more = message.more ? ', more follow' : '';
  return [`${message.revision}  state (${message.changes.length} instances${more})`, ...lines];
}

function describeChange(change: Change__Output): string {
  const { instance } = change;
  if (instance === null) return change.kind.toLowerCase();
  const name = `${instance.service_name}/${instance.instance_id}`;
  const reason = change.reason === '' ? '' : `  (${change.reason})`;
  return printable(
    change.kind === 'REMOVE'
      ? `remove  ${name}${reason}`
      : `put     ${name}  ${instanceAddress(instance)}  ${statusText(instance)}${reason}`,
  );
}
