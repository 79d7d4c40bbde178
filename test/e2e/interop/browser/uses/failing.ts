// Console scenarios with node failures: the page fails over, and reports when no node is left.
import { assert, defined } from '../../../../../src/shared/lib/assert.ts';
import type { ProcessNode } from '../../../../support/process-cluster.ts';
import type { ConsoleFixture } from '../console-fixture.ts';
import { sees } from '../visibility.ts';
import type { UseCase } from '../use-case.ts';

async function leaderKilled(env: ConsoleFixture): Promise<string> {
  const leader = await env.cluster.waitForLeader();
  await using page = await env.open('#/services?q=pay', { at: env.addressOf(leader) });
  await sees(page, `live from ${leader.id}`);
  await sees(page, '1 service found');
  await page.evaluate('window.untouched = true');
  await leader.kill();
  try {
    const other = new RegExp(`live from n(?!${leader.id.slice(1)})`);
    await page.getByText(other).waitFor();
    await env.cluster.waitForLeader();
    const instance = { service_name: 'payday', instance_id: 'payday-1' };
    await env.register([instance], defined(env.alive()[0], 'a node is left'));
    await sees(page, '2 services found');
    assert((await page.evaluate('window.untouched')) === true, 'the page was not reloaded');
  } finally {
    leader.start();
    await env.untilAllServe();
  }
  return 'the page fails over to another node and keeps its search';
}

async function nodeIsolated(env: ConsoleFixture): Promise<string> {
  const [first, second] = env.cluster.nodes as readonly [ProcessNode, ProcessNode];
  await using page = await env.open('#/services?q=ledger');
  await sees(page, 'live from n1');
  env.cluster.relayTo(first).partition();
  try {
    await sees(page, /live from n[23]/);
    const instance = { service_name: 'ledger', instance_id: 'ledger-1' };
    await env.register([instance], env.addressOf(second));
    await sees(page, '1 service found');
    for (const node of env.cluster.nodes) env.cluster.relayTo(node).partition();
    await sees(page, /not current since \d\d:\d\d:\d\d/);
  } finally {
    for (const node of env.cluster.nodes) env.cluster.relayTo(node).heal();
    await env.untilAllServe();
  }
  await sees(page, 'live from');
  return 'the page leaves an isolated node, and shows when no node is current';
}

async function allNodesDown(env: ConsoleFixture): Promise<string> {
  const { nodes } = env.cluster;
  await using page = await env.open('#/services/search');
  await page.getByRole('row', { name: /search-8/ }).waitFor();
  await Promise.all(nodes.map((node) => node.kill()));
  try {
    await sees(page, /not live since \d\d:\d\d:\d\d/);
    await sees(page, /^No node is responding/);
    assert(await page.getByRole('row', { name: /search-8/ }).isVisible(), 'the data stays visible');
  } finally {
    for (const node of nodes) node.start();
    await env.untilAllServe();
  }
  await sees(page, 'live from');
  return 'the page shows when it lost its connection, and reconnects';
}

export const failing: readonly UseCase[] = [
  { name: 'the leader is killed', run: leaderKilled },
  { name: 'a node is isolated', run: nodeIsolated },
  { name: 'all nodes are away', run: allNodesDown },
];
