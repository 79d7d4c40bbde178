// The event-loop budget: the longest stall of the leader's main thread for each RPC, HTTP route and
// DNS, on a large catalogue that keeps changing. The limit is 50 ms of CPU, garbage collection aside.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemRuntime } from '../../../src/programs/server/system-clock.ts';
import { RegistryClient, TokenSource } from '../../../src/client/index.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { clientToken } from '../../support/client-credentials.ts';
import { fill, instanceAt, profiles, RING_CHANGES } from '../stalls/catalogue.ts';
import {
  consulRequests,
  consulWrites,
  dnsRequests,
  grpcRequests,
  httpRequests,
  type Request,
} from '../stalls/requests.ts';
import { BUDGET_MS, followStalls, probeFlags } from '../stalls/stall-log.ts';
import { xdsRequests } from '../stalls/xds-requests.ts';
import { createGrant } from '../targets/grants.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Workload } from './workload.ts';

const WRITE_EVERY_MS = 100;
/** Wait after a response, so that the probe can log the iteration that sent it. */
const SETTLE_MS = 15;
const TAKEOVER_MS = 3000;

/** A resume token for all instances, from the first event of a watch whose state is empty. */
async function resumeToken(http: string, token: string): Promise<string> {
  const stop = new AbortController();
  const { body } = await fetch(`http://${http}/v1/services/*/watch?namespace=*&tag=absent`, {
    headers: { authorization: `Bearer ${token}` },
    signal: stop.signal,
  });
  let text = '';
  for await (const chunk of defined(body ?? undefined, 'a stream')) {
    text += Buffer.from(chunk as Uint8Array).toString();
    if (/^id: .+\n/m.test(text)) break;
  }
  stop.abort();
  return /^id: (.+)$/m.exec(text)?.[1] ?? '';
}

async function measure(
  requests: Iterable<Request>,
  tokens: Readonly<Record<string, string>>,
  longestStall: () => number,
): Promise<ReadonlyMap<string, number>> {
  const longest = new Map<string, number>();
  for (const { operation, variant, send } of requests) {
    for (const [principal, token] of Object.entries(tokens)) {
      // A reader differs from the admin only in what it can list.
      if (principal === 'reader' && variant.endsWith(' repeated')) continue;
      longestStall();
      const outcome = await send(token);
      await sleep(SETTLE_MS);
      const ms = longestStall();
      longest.set(operation, Math.max(ms, longest.get(operation) ?? 0));
      if (ms <= BUDGET_MS / 2) continue;
      process.stderr.write(`  ${ms} ms: ${operation}, ${variant}, as ${principal}: ${outcome}\n`);
    }
  }
  return longest;
}

/** The longest stall on any node while the leadership moves and the new leader grants all leases. */
async function measureTransfer(target: Target, client: RegistryClient): Promise<number> {
  const probes = target.addresses.map((_, node) =>
    followStalls(defined(target.logFile?.(node), 'a log')),
  );
  for (const longestStall of probes) longestStall();
  await client.transferLeadership('');
  await sleep(TAKEOVER_MS);
  return Math.max(...probes.map((longestStall) => longestStall()));
}

const highestTerm = async (target: Target): Promise<number> =>
  Math.max(...defined(await target.terms?.(), 'nodes have terms'));

export const stalls: Workload = {
  name: 'stalls',
  bounds: [
    { figures: /^(?!elections$)/, max: BUDGET_MS },
    { figures: /^elections$/, max: 0 },
  ],
  summary: 'the longest event-loop stall that each RPC and route causes, with 200,000 instances',
  inFlight: [1],
  flags: [
    '--listen-dns=127.0.0.1:0',
    '--listen-http=127.0.0.1:0',
    '--listen-consul=127.0.0.1:0',
    `--limit-ring-changes=${RING_CHANGES}`,
  ],
  nodeFlags: probeFlags(1),
  peers: [],
  tokens: true,
  async run(target, { round }) {
    const admin = clientToken(defined(target.addresses[0], 'a node'));
    const client = new RegistryClient({
      endpoints: [...target.addresses],
      runtime: systemRuntime,
      token: new TokenSource({ sourceName: 'bench', from: admin }, Date.now),
    });
    const revisions = await fill(client, `round-${round}`);
    const leader = defined(await target.leader(), 'a leader');
    const address = defined(target.addresses[leader], 'its address');
    const logFile = defined(target.logFile?.(leader), 'its log');
    const ready = /^.*"event":"ready".*$/m.exec(readFileSync(logFile, 'utf8'))?.[0] ?? '{}';
    const {
      http = '',
      dns = '',
      consul = '',
    } = JSON.parse(ready) as Record<string, string | undefined>;
    const allow = ['read:default/l*', 'read:default/s*'];
    const reader = await createGrant(address, { name: `reader-${round}`, allow });
    const network = { proof: 'NETWORK', networks: ['127.0.0.1'], allow };
    const fields = profiles(revisions, await resumeToken(http, admin));
    const term = await highestTerm(target);
    let writes = 0;
    const writer = setInterval(() => {
      const instance = instanceAt(0, `write-${writes++}`);
      void client.register({ instance }).catch(() => undefined);
    }, WRITE_EVERY_MS);
    const longestStall = followStalls(logFile);
    const requests = [...(await httpRequests(http, fields)), ...consulRequests(consul)];
    const tokens = { admin, reader };
    const results = [
      await measure(requests, tokens, longestStall),
      await measure(grpcRequests(address, fields), tokens, longestStall),
      await measure(xdsRequests(address), tokens, longestStall),
    ];
    // The grant already exists in later rounds.
    await createGrant(address, { ...network, name: 'dns' }).catch(() => '');
    results.push(await measure(dnsRequests(dns), { network: '' }, longestStall));
    // Last, because they change the catalogue and fill the journal.
    results.push(await measure(consulWrites(consul), { admin }, longestStall));
    const elections = (await highestTerm(target)) - term;
    results.push(new Map([['leadership transfer', await measureTransfer(target, client)]]));
    clearInterval(writer);
    client.close();
    const figures = results.flatMap((one) =>
      [...one].map(([name, ms]) => figure(name, ms, 'ms', 'lower')),
    );
    return { void: undefined, figures: [...figures, figure('elections', elections, '', 'lower')] };
  },
};
