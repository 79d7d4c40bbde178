// Runs the commands of docs/operations/access.md verbatim on real processes.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { tempDirForAll } from '../support/hooks.ts';
import { ProcessCluster } from '../support/process-cluster.ts';

let cluster: ProcessCluster;
const directory = tempDirForAll('access');
beforeAll(async () => {
  cluster = await ProcessCluster.start({ nodes: 3 });
});
afterAll(() => cluster.stop());

/** Runs in the directory that holds the tokens. */
const shell = (commands: string, token = ''): Promise<string> => {
  const [first] = cluster.nodes;
  const dataDir = defined(first, 'the first node').dataDir;
  return runCommands(
    commands.replaceAll('/var/lib/rollcall', dataDir),
    cluster.nodes.map(({ clientAddress }) => clientAddress),
    { functions: `cd ${directory}\n`, environment: { ROLLCALL_TOKEN: token } },
  );
};
const run = (part: string, token = ''): Promise<string> => shell(commandsOf('access', part), token);

/** The grant names in a table. */
const names = (table: string): readonly string[] =>
  [...table.matchAll(/^(anyone|bootstrap|payment\S*) /gm)].map(([, name = '']) => name);

test('docs/operations/access.md: enable access control, rotate tokens and replace a lost one', async () => {
  expect(commandsOf('access', 'enable access control')).not.toContain('--network');
  await run('keep anonymous access');
  expect(names(await run('enable access control'))).toEqual(['anyone', 'bootstrap', 'payment']);

  // Anonymous clients are unaffected until their access is revoked.
  const register = 'rollcall register --service payment --host 127.0.0.1 --port 1 --id p1';
  await shell(register);
  await expect(shell("rollcall token create mine --allow 'all:*'")).rejects.toThrow(/to operate/);
  await run('revoke anonymous access', 'admin.token');
  await expect(shell(register)).rejects.toThrow(/no token was sent/);
  await shell(register, 'payment.token');
  await expect(shell('rollcall token list', 'payment.token').then(names)).resolves.toEqual([
    'payment',
  ]);

  await shell('cp payment.token old.token');
  await run('rotate a token', 'admin.token');
  await shell(register, 'old.token');
  await run('end the overlap', 'admin.token');
  await expect(shell(register, 'old.token')).rejects.toThrow(/revoked/);
  await shell(register, 'payment.token');
  expect(names(await shell('rollcall token list', 'admin.token'))).toEqual([
    'bootstrap',
    'payment',
  ]);

  await run('create a team', 'admin.token');
  await shell(
    'rollcall token create stolen --allow read:shop/cart --out stolen.token',
    'shop.token',
  );
  await run('end a leak', 'admin.token');
  await expect(shell('rollcall services', 'stolen.token')).rejects.toThrow(/revoked/);
  await shell('mv shop.token.new shop.token');
  await run('issue a token');
  const cart = 'rollcall register -n shop --service cart --host 127.0.0.1 --port 1';
  await shell(cart, 'cart.token');
  expect(await shell('rollcall token revoke shop', 'admin.token')).toContain('revoked shop-cart');
  await expect(shell(cart, 'cart.token')).rejects.toThrow(/revoked/);

  await shell('rollcall token create deputy --like bootstrap', 'admin.token');
  const recovery = await shell(`exec 2>&1\n${commandsOf('access', 'replace a lost token')}`);
  expect(recovery).toContain('other grants still have full access: deputy;');
  await expect(shell('rollcall token list', 'admin.token')).rejects.toThrow(/revoked/);
  expect(names(await shell('rollcall token list', 'new-admin.token'))).toEqual([
    'bootstrap',
    'payment',
  ]);
  const [all = '', filtered = ''] = (await run('read the audit log', 'new-admin.token')).split(
    /^(?=TIME )/m,
  );
  expect(all).toMatch(/ 127\.0\.0\.1 +bootstrap +recreated, allows all:\*$/m);
  expect(filtered.match(/ payment +(?:created|rotated), /g)).toHaveLength(2);
});
