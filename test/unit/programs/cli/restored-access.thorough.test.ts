// `snapshot restore` and `recover` report the access control state that they bring back.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { accessJson } from '../../../../src/programs/cli/output/access-report.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const root = tempDirForEach('access');

test('backups from before a bootstrap or a revocation report what is valid again', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  const environment: Record<string, string> = {};
  const rollcall = async (line: string): Promise<{ out: string; err: string }> => {
    const args = line.split(' ').map((word) => word.replace(/^\.\//, () => `${root}/`));
    const result = await runAt(env.address, args, { environment });
    expect(result.exitCode, result.err).toBe(0);
    return result;
  };
  await rollcall('snapshot save ./open');
  await rollcall('token bootstrap --out ./admin');
  environment['ROLLCALL_TOKEN_FILE'] = join(root, 'admin');
  await rollcall('token create --name leaked --allow read:* --out ./leaked');
  await rollcall('token create --name old --allow read:* --out ./old');
  await rollcall('token revoke old');
  await rollcall('snapshot save ./closed');
  await rollcall('token revoke leaked');
  delete environment['ROLLCALL_TOKEN_FILE'];

  const restore = (line: string) => rollcall(`snapshot restore ${line} --node-id n1`);
  expect((await restore('./open --data-dir ./a')).out).toMatch(
    /Access control is disabled: no token is needed.*\n.*client certificate.*\n.*token bootstrap/,
  );
  const enabled =
    /Access control is enabled.*: 2\n {2}bootstrap \(token.*\n {2}leaked \(token.*read:\*\/\*\n.*revoke/;
  expect((await restore('./closed --data-dir ./b')).out).toMatch(enabled);
  const restored = await restore('./closed --data-dir ./c --json');
  const recovered = await rollcall('recover --data-dir ./b --yes-i-accept-data-loss --json');
  expect(recovered.err).toMatch(enabled);
  for (const { out } of [restored, recovered]) {
    expect(JSON.parse(out).access_control).toMatchObject({
      enabled: true,
      valid_grants: [{ name: 'bootstrap' }, { name: 'leaked', kind: 'token', allow: ['read:*/*'] }],
    });
  }
});

test('status warns if the token has no effect, as after the restore of an early backup', async () => {
  await using secured = await startFixture();
  await using open = await startFixture();
  await Promise.all([newestLevel(secured.node), newestLevel(open.node)]);
  const file = join(root, 'admin');
  await runAt(secured.address, ['token', 'bootstrap', '--out', file]);
  const withToken = { environment: { ROLLCALL_TOKEN: file } };
  expect(await runAt(open.address, ['status'], withToken)).toMatchObject({
    exitCode: 0,
    err: expect.stringMatching(/access control is off.*token bootstrap/),
  });
  expect((await runAt(open.address, ['status'])).err).not.toContain('access control');
  expect((await runAt(secured.address, ['status'], withToken)).err).not.toContain('access control');
});

test('an expired grant is not reported as valid', () => {
  const grant = {
    name: 'ann',
    number: revision(1),
    credential: { kind: 'certificate' },
    rules: [],
    view: undefined,
    createdAtMs: 1,
    expiresAtMs: 1000,
    createdBy: '',
    requestId: '',
  } as const;
  const access = { enabled: true, grants: [grant] };
  expect(accessJson(access, 999)).toMatchObject({ valid_grants: [{ name: 'ann' }] });
  expect(accessJson(access, 1000)).toMatchObject({ valid_grants: [] });
});
