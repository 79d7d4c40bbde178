// A failed start leaves nothing behind that would block the corrected command.
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { pino } from 'pino';
import { beforeEach, expect, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { checkListeners } from '../../../../src/programs/server/listen-check.ts';
import { openStorage } from '../../../../src/programs/server/open-storage.ts';
import type { Identity } from '../../../../src/core/storage/data-dir/identity.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { configOf } from '../../shared/config/config-of.ts';

const root = tempDirForEach('refused');
beforeEach(() => {
  lines.length = 0;
});

const lines: string[] = [];
const log = pino({ level: 'info' }, { write: (line: string) => lines.push(line) });

/** Opens the storage and closes it again. */
async function start(flags: Readonly<Record<string, string>>): Promise<Identity> {
  const config = configOf({ 'data-dir': join(root, 'made', 'n1'), ...flags });
  const storage = await openStorage(config, log);
  await Promise.all([storage.logStore.close(), storage.stateStore.close()]);
  await storage.release();
  return storage.dataDir.identity;
}
const at = (host: string, port: number) => ({ host, port });
const members = 'n1=127.0.0.1:1,n2=127.0.0.1:2';

test.for([
  ['without members', {}, /^--initial-members: required while .* is empty/],
  [
    'with members that lack this node',
    { 'initial-members': 'n2=h:1' },
    /must include this node, n1$/,
  ],
] as const)('a first start %s creates no directory', async ([, flags, message]) => {
  await expect(start(flags)).rejects.toMatchObject({
    name: 'ConfigError',
    message: expect.stringMatching(message),
  });
  expect(await readdir(root)).toEqual([]);
});

test('a data directory that never joined a cluster accepts a corrected node id and cluster id', async () => {
  const wrong = await start({ 'cluster-id': 'typo', 'initial-members': members });
  await start({ 'cluster-id': 'typo', 'initial-members': members });
  lines.length = 0;
  const right = await start({ 'cluster-id': 'prod', 'initial-members': members });
  expect(right).toMatchObject({ nodeId: 'n1', clusterId: 'prod', clusterUuid: '' });
  // Peers that saw the former incarnation must never confuse it with this one.
  expect(right.incarnation).not.toBe(wrong.incarnation);
  expect(lines.join('')).toContain('was created for n1 of typo, which never joined');
  const renamed = await start({
    'node-id': 'n2',
    'cluster-id': 'prod',
    'initial-members': members,
  });
  expect(renamed.nodeId).toBe('n2');
  expect(
    await start({ 'node-id': 'n2', 'cluster-id': 'prod', 'initial-members': members }),
  ).toEqual(renamed);
});

test('two listeners on one port are rejected, and both are named', async () => {
  const [one, other] = await checkListeners([
    { address: at('127.0.0.1', 0), name: '--listen-client' },
    { address: at('127.0.0.1', 0), name: '--listen-peer' },
  ]);
  const { port } = defined(one, 'an enabled listener has an address');
  expect(port).not.toBe(other?.port);
  const both = checkListeners([
    { address: at('127.0.0.1', port), name: '--listen-client' },
    { address: at('0.0.0.0', port), name: '--listen-peer' },
  ]);
  await expect(both).rejects.toThrow(`--listen-peer: 0.0.0.0:${port} is in use by --listen-client`);
});
