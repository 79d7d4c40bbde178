// Console scenarios with access control: each token sees only its permitted data and buttons.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Page } from 'playwright-core';
import { assert } from '../../../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { repositoryRoot } from '../../../../support/repository-root.ts';
import { ConsoleFixture } from '../console-fixture.ts';
import { confirm, press } from '../dialogs.ts';
import { lacks, sees } from '../visibility.ts';
import type { UseCase } from '../use-case.ts';

const ACTIONS = ['Drain', 'Deregister'];

async function signIn(page: Page, token: string): Promise<void> {
  await page.getByLabel('Token').fill(token);
  await page.getByRole('button', { name: 'Sign in' }).click();
}

async function expectButtons(page: Page, wanted: readonly string[]): Promise<void> {
  const buttons = async (): Promise<readonly string[]> =>
    (await page.locator('.actions button').allInnerTexts()).filter((text) =>
      ACTIONS.includes(text),
    );
  await pollUntil(async () => String(await buttons()) === String(wanted), {
    what: `the buttons to be ${wanted.join(', ') || 'none'}`,
    timeoutMs: 10_000,
  });
}

/** Only an operator sees the grants of others. */
async function listsTokens(page: Page, count: number): Promise<void> {
  await page.getByRole('link', { name: 'Tokens' }).click();
  await sees(page, `${count} grant`);
  await page.getByRole('row', { name: /\(you\)/ }).waitFor();
  if (count > 1) {
    await page.getByRole('button', { name: 'Expires' }).click();
    const first = page.locator('tbody tr:first-child');
    await first.filter({ hasText: /^deployer.*deregister:default\/payment.*in 3 d/ }).waitFor();
    assert((await page.getByText('requires operate').count()) === 0, 'an admin gets no hint');
    await page.setViewportSize({ width: 390, height: 780 });
    const overflow = await page
      .locator('.wide')
      .evaluate(
        (box: { scrollWidth: number; clientWidth: number }) => box.scrollWidth - box.clientWidth,
      );
    assert(overflow === 0, `the grants overflow by ${overflow} px`);
    await page.getByRole('searchbox').fill('read:*');
    await first.filter({ hasText: /^reader.*never/ }).waitFor();
  }
  assert(!(await page.content()).includes('rct_'), 'no secret is shown');
  await page.goBack();
}

/** Creates the admin token, once the cluster's command level supports tokens. */
async function bootstrap(endpoints: readonly string[]): Promise<string> {
  const program = join(repositoryRoot(), 'dist', 'cli', 'main.js');
  const args = [program, 'token', 'bootstrap', '--endpoints', endpoints.join(',')];
  let token = '';
  await pollUntil(
    async () => {
      token = (await promisify(execFile)(process.execPath, args)).stdout.trim();
      return token !== '';
    },
    { what: 'the first token', timeoutMs: 30_000, everyMs: 500 },
  );
  return token;
}

/** A missing permission is not shown as an empty result, and a change needs no reload. */
async function explainsPermissions(env: ConsoleFixture, page: Page, token: string): Promise<void> {
  const visit = (fragment: string): Promise<unknown> =>
    page.goto(new URL(fragment, page.url()).href);
  await signIn(page, token);
  await page.locator('header').getByRole('link', { name: 'stager' }).waitFor();
  const denied = 'This token cannot read the namespace default.';
  const partial = 'Nothing found. This token can read only some services.';
  for (const [fragment, text] of [
    ['#/services/payment', denied],
    ['#/services', partial],
    ['#/instances/payment-1', denied],
    ['#/hosts/10.0.0.1', partial],
    ['#/history?namespace=default', denied],
    ['#/history?service=payment', partial],
    ['#/services?namespace=staging', '0 services'],
    ['#/services?namespace=default', denied],
  ] as const) {
    await visit(fragment);
    await sees(page, text);
    await lacks(page, /registered|No history/);
  }
  await visit('#/instances/payment-1');
  await env.call('PUT', '/tokens/stager', { allow: 'read:*' });
  await sees(page, /^Some actions are unavailable: stager lacks .*operate:default\/payment\.$/);
  await expectButtons(page, []);
  await env.call('PUT', '/tokens/stager', { allow: 'all:default/*' });
  await expectButtons(page, ACTIONS);
  await lacks(page, /lacks/);
  await visit('#/hosts/10.0.0.1');
  await sees(page, 'Some actions are unavailable: stager lacks read:*.');
  await lacks(page, /Drain host/);
}

/** A token with `register` sets the lifecycle instead of maintenance mode. */
async function drainsWithoutOperate(env: ConsoleFixture, page: Page): Promise<void> {
  await env.call('PUT', '/definitions/payment', { protect: 'on' });
  await press(page, 'Drain');
  await sees(page, 'It stays draining until it is returned');
  await page.getByLabel(/^Force/).check();
  await confirm(page);
  await press(page, 'Undo: Return');
  await sees(page, 'payment-1 is draining: if its process');
  await confirm(page);
  await sees(page, 'payment-1 is returned. It is in rotation.');
  await press(page, 'Close');
}

async function tokens(): Promise<string> {
  await using env = await ConsoleFixture.start();
  await env.register([
    { service_name: 'payment', instance_id: 'payment-1' },
    { service_name: 'ledger', instance_id: 'ledger-1' },
  ]);
  const admin = await bootstrap(env.cluster.endpoints);
  env.headers = { authorization: `Bearer ${admin}` };
  const createToken = async (name: string, allow: string, more = {}): Promise<string> => {
    const response = await env.call('POST', '/tokens', { name, allow, ...more });
    return (response as { readonly token: string }).token;
  };
  const reader = await createToken('reader', 'read:*');
  const deployer = await createToken('deployer', 'register,deregister:default/payment', {
    expires: '3d',
  });

  await using page = await env.open('#/instances/payment-1');
  await sees(page, 'This cluster requires an access token.');
  await signIn(page, admin.slice(0, -1));
  await sees(page, 'Incomplete token: expected rct_ followed by 43 characters.');
  await signIn(page, `rct_${'a'.repeat(43)}`);
  await sees(
    page,
    /this token is unknown: it was mistyped, was revoked, or belongs to another cluster/,
  );
  for (const [token, wanted] of [
    [reader, []],
    [deployer, ['Drain', 'Deregister']],
    [admin, ACTIONS],
  ] as const) {
    await signIn(page, token === reader ? `Authorization: Bearer "${token}"` : token);
    await sees(page, '10.0.0.1:8080');
    await expectButtons(page, wanted);
    if (token === deployer) {
      await drainsWithoutOperate(env, page);
      await page.getByRole('link', { name: 'Services' }).first().click();
      await sees(page, '1 service, 1 instance');
      const others = await page.getByText('ledger').count();
      assert(others === 0, 'a token scoped to payment does not see ledger');
      await page.getByRole('link', { name: 'Cluster' }).click();
      await sees(page, 'Viewing cluster problems requires the read:* permission');
      await page.goBack();
      await page.goBack();
    }
    await listsTokens(page, token === admin ? 3 : 1);
    await page.getByRole('button', { name: 'Sign out' }).click();
    await sees(page, 'Authentication required');
  }
  await explainsPermissions(env, page, await createToken('stager', 'read:staging/*'));
  return 'a reader has no buttons, a deployer those of their service, an operator all of them';
}

export const signingIn: readonly UseCase[] = [{ name: 'tokens', run: tokens }];
