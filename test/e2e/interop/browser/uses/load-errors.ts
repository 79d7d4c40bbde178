// Console scenarios in which reads fail: the page shows an error, not an empty result, and retries.
import type { Page } from 'playwright-core';
import type { ConsoleFixture } from '../console-fixture.ts';
import type { UseCase } from '../use-case.ts';
import { lacks, sees } from '../visibility.ts';

const seesActions = (page: Page): Promise<void> =>
  page.getByRole('button', { name: 'Deregister' }).waitFor();

async function quorumLost(env: ConsoleFixture): Promise<string> {
  await env.registerFailing({
    service_name: 'archive',
    instance_id: 'archive-1',
    host: '127.0.3.1',
  });
  await using before = await env.open('#/instances/archive-1');
  await seesActions(before);
  await using page = await env.open('#/services/archive');
  await sees(page, 'live from');
  const others = env.cluster.nodes.slice(1);
  await Promise.all(others.map((node) => node.kill()));
  try {
    await sees(before, /not current/);
    await page.reload();
    await page.getByRole('row', { name: /^its check .*disk full/ }).waitFor({ timeout: 30_000 });
    await sees(page, /^Cannot load your permissions: .* Retrying\.$/);
    await page.goto(new URL('#/hosts/127.0.3.1', page.url()).href);
    await page.getByRole('row', { name: /^its check .*disk full/ }).waitFor();
    await page.goto(new URL('#/instances/archive-1', page.url()).href);
    await sees(page, 'Last output');
    await page.locator('.events li').first().waitFor();
    await seesActions(before);
    for (const one of [before, page]) await lacks(one, /Sign in|lacks/);
  } finally {
    for (const node of others) node.start();
    await env.untilAllServe();
  }
  await seesActions(page);
  await sees(page, 'live from');
  await env.call('DELETE', '/instances/archive-1');
  return 'reasons come from stale reads, and the actions return without a reload';
}

/** A page, the reads that fail, the error, and a text that it shows once they succeed. */
const FAILURES = [
  ['#/instances/search-1', /v1\/tokens/, 'your permissions', /^Deregister$/],
  ['#/services/unknown', /v1\/tokens/, 'your permissions', 'No instances are registered'],
  ['#/tokens', /v1\/tokens/, 'the tokens', 'Access control is off'],
  ['#/services/search', /\/explain/, 'the explanation', '8 registered'],
  ['#/instances/search-1', /\/explain/, 'the details', 'search-1 gets traffic'],
  ['#/history?service=search', /v1\/history/, 'the history', 'search-1'],
  ['#/services', /v1\/history/, 'the history', /^registered/],
  ['#/cluster', /v1\/cluster/, 'the nodes', 'Free disk'],
] as const;

async function readsFail(env: ConsoleFixture): Promise<string> {
  for (const [fragment, url, what, text] of FAILURES) {
    await using page = await env.open(fragment);
    await page.route(url, (route) => route.fulfill({ status: 502 }));
    await page.reload();
    await sees(page, `Cannot load ${what}: the node returned HTTP 502. Retrying.`);
    await lacks(page, /Sign in|lacks|No instances|No history|No problems|Changes appear/);
    await page.unroute(url);
    await sees(page, text);
    await page.getByText('Cannot load').first().waitFor({ state: 'hidden' });
  }
  return `${FAILURES.length} failed reads are shown as errors, and retried`;
}

export const loadErrors: readonly UseCase[] = [
  { name: 'a read fails', run: readsFail },
  { name: 'reads without a quorum', run: quorumLost },
];
