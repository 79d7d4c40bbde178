// Lists and ends the maintenance mode of agents, which clients of the Consul API start.
import { type RegistryClient } from '../../../client/index.ts';
import { printable } from '../../../shared/text/printable.ts';
import type { AgentMaintenance__Output } from '../../../shared/schema/gen/rollcall/v1/AgentMaintenance.ts';
import { changeAll, type Outcome, outcomeOf } from '../batch.ts';
import type { CliContext } from '../context.ts';
import { type ClientFlags, withClient } from '../options/client-options.ts';
import { jsonLine } from '../output/json-output.ts';
import { formatTable } from '../output/table.ts';
import type { HostJob } from './host-steps.ts';

async function listFlags(
  client: RegistryClient,
  namespace: string,
): Promise<readonly AgentMaintenance__Output[]> {
  const agents: AgentMaintenance__Output[] = [];
  let token = '';
  do {
    const page = await client.listAgentMaintenance({ namespace, page_token: token });
    agents.push(...page.agents);
    token = page.next_page_token;
  } while (token !== '');
  return agents;
}

/** `rollcall maintenance list`. */
export async function printAgentFlags(flags: ClientFlags, context: CliContext): Promise<void> {
  const agents = await withClient(flags, context, 'idempotent', (client) =>
    listFlags(client, flags.namespace || '*'),
  );
  if (flags.json === true) return context.print(jsonLine({ agents }));
  if (agents.length === 0) return context.print('No agent is in maintenance mode.');
  const rows = agents.map(({ namespace, agent, instances, reason }) =>
    [namespace, agent, String(instances), reason].map(printable),
  );
  context.print(formatTable(['NAMESPACE', 'AGENT', 'INSTANCES', 'REASON'], rows));
}

/** Ends the maintenance of the machine's agents with `force`. `instance_id` holds the agent. */
export async function endAgentFlags(job: HostJob, force: boolean): Promise<readonly Outcome[]> {
  const { client, machine } = job;
  const flags = await listFlags(client, job.namespace);
  const all = flags.map(({ namespace, agent }) => ({
    namespace,
    instance_id: agent,
    host: agent,
    origin: null,
  }));
  await machine.resolve(all);
  const own = all.filter((one) => machine.includes(one));
  if (!force) return own.map((one) => outcomeOf(one, 'kept', 'set separately; use --force'));
  return changeAll(job.context, own, ({ namespace, host: agent }) =>
    client.endAgentMaintenance({ namespace, agent }).then(() => 'off'),
  );
}
