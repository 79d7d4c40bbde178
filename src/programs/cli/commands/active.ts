// `rollcall active`: shows the active instance of a service and its standbys, or hands the role over.
import type { Command } from 'commander';
import { ElectionView, isConflict, type RegistryClient, watch } from '../../../client/index.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';
import { conditionLabel } from '../../../shared/model/health/condition.ts';
import { isActiveLease, isStandby, successors } from '../../../shared/model/election/election.ts';
import type { ElectionProblem__Output as Problem } from '../../../shared/schema/gen/rollcall/v1/ElectionProblem.ts';
import type { Instance__Output as Instance } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import { bestEffort } from '../best-effort.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { timeText } from '../history-pages.ts';
import { listElection } from '../list-election.ts';
import {
  addClientOptions,
  type ClientFlags,
  newRequestId,
  normalizeName,
  withClient,
} from '../options/client-options.ts';
import { similarServiceHint } from '../output/empty-list-hint.ts';
import { jsonLine } from '../output/json-output.ts';
import { formatTable } from '../output/table.ts';

/** Covers the defaults of a drain, of the program's stop, and of the successor's start. */
const HANDOVER_MS = 60_000;

interface ActiveFlags extends ClientFlags {
  readonly resign?: true;
}

export function addActive(program: Command, context: CliContext): void {
  const command = program
    .command('active')
    .summary('show the active instance and the standbys of run --single')
    .description(
      'Show the active instance of a service, its fencing token, and the standbys in the order of succession. Exits with 1 if no instance is active.',
    )
    .argument('<name>', 'service name', normalizeName)
    .option(
      '--resign',
      'hand over to the next standby, wait up to 60s until it is healthy, and report the gap',
    );
  addClientOptions(command, { namespace: true }).action((name: string, flags: ActiveFlags) =>
    withClient(flags, context, flags.resign ? 'write' : 'idempotent', async (client) => {
      const { namespace = '' } = flags;
      const all = await listElection(client, namespace, name);
      const lease = all.find(isActiveLease);
      if (!flags.resign) show(all, await findProblems(client, namespace, name), flags, context);
      if (lease === undefined) {
        const hint = all.length > 0 ? '' : await similarServiceHint(client, namespace, name);
        const remedy = all.some(isStandby)
          ? ''
          : `: start it with ${context.command} run --single, or check that you may read it`;
        throw new CommandFailed(
          printable(`${name} has no active instance${remedy}${hint && `. ${hint}`}`),
          EXIT.failed,
        );
      }
      if (!flags.resign) return;
      if (successors(all).length === 0)
        throw new CommandFailed(
          `${name} has no standby that could take over, so nothing was changed`,
          EXIT.failed,
        );
      const { active, gap_ms } = await handOver(client, lease, context);
      const token = active.generation;
      context.print(
        flags.json
          ? jsonLine({ active, token, gap_ms })
          : printable(
              `${instanceAddress(active)} is active with token ${token}; the gap was ${gap_ms} ms`,
            ),
      );
    }),
  );
}

async function findProblems(
  client: RegistryClient,
  namespace: string,
  name: string,
): Promise<readonly Problem[]> {
  const explanation = await bestEffort(() => client.explain({ namespace, service_name: name }));
  return explanation?.election_problems ?? [];
}

function show(
  all: readonly Instance[],
  problems: readonly Problem[],
  { json }: ActiveFlags,
  context: CliContext,
): void {
  const active = all.find(isActiveLease);
  const standbys = [...new Set([...successors(all), ...all.filter(isStandby)])];
  const rows = [...(active ? [active] : []), ...standbys].map((one) => [
    one === active ? 'active' : 'standby',
    instanceAddress(one),
    one === active ? one.generation : '-',
    conditionLabel({ ...one, port: 1 }),
    timeText(one.registered_at_ms),
    one.instance_id,
  ]);
  if (json)
    context.print(
      jsonLine({ active: active ?? null, token: active?.generation ?? '', standbys, problems }),
    );
  else if (rows.length > 0)
    context.print(formatTable(['role', 'address', 'token', 'status', 'since', 'id'], rows));
  for (const { sentence } of problems) context.warn(printable(`rollcall: warning: ${sentence}`));
}

async function handOver(
  client: RegistryClient,
  lease: Instance,
  context: CliContext,
): Promise<{ readonly active: Instance; readonly gap_ms: number }> {
  const { runtime } = client;
  const { namespace, service_name: name, instance_id, generation } = lease;
  const view = new ElectionView(name, runtime);
  const done = new AbortController();
  const { signal } = done;
  void runtime.sleep(HANDOVER_MS, signal).then(() => done.abort());
  let startMs: number | undefined;
  try {
    for await (const message of watch(client, {
      selector: { namespace, services: [name] },
      resumeToken: '',
      signal,
    })) {
      view.apply(message);
      startMs ??= runtime.now();
      const active = view.lease;
      if (active?.generation !== generation) {
        if (active?.status === 'HEALTHY')
          return { active, gap_ms: Math.round(runtime.now() - startMs) };
      } else if (active.lifecycle !== 'DRAINING') {
        // Repeated if a holder that was starting has overwritten it.
        const request = { namespace, instance_id, generation, request_id: newRequestId(context) };
        await client
          .setStatus({ ...request, status: 'DRAINING', reason: 'resign' })
          .catch((error: unknown) => {
            if (!isConflict(error)) throw error;
          });
      }
    }
  } finally {
    done.abort();
  }
  throw new CommandFailed(
    `the handover has begun, but no successor is healthy yet: see ${context.command} active ${name}`,
    EXIT.outcomeUnknown,
  );
}
