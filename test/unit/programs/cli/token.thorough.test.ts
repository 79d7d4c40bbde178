// `rollcall token …` against a real node: output, and writing and reading tokens.
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run as runLine } from '../../../support/cli-run.ts';
import { tempDirForAll } from '../../../support/hooks.ts';
import { type ServerFixture, newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';

let env: ServerFixture;
const inDirectory = (name: string): string => join(directory, name);

interface Result {
  readonly exitCode: number;
  readonly out: string;
  readonly err: string;
}

async function run(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<Result> {
  const context = new FakeContext();
  // Each command needs a distinct request id.
  context.randomHex = (bytes) => randomBytes(bytes).toString('hex');
  Object.assign(context.environment, { ROLLCALL_ENDPOINTS: env.address, ...environment });
  return runLine(args, context);
}
const token = (line: string, environment = {}): Promise<Result> =>
  run(['token', ...line.split(' ')], environment);
const admin = (): Readonly<Record<string, string>> => ({ ROLLCALL_TOKEN: inDirectory('admin') });

const directory = tempDirForAll('token');
beforeAll(async () => {
  env = await startFixture();
  await newestLevel(env.node);
  const early = await token('list');
  expect(early.err).toContain('access control is off');
  const first = await token(`bootstrap --out ${inDirectory('admin')}`);
  expect(first).toMatchObject({ exitCode: 0, out: '' });
  expect(statSync(inDirectory('admin')).mode & 0o777).toBe(0o600);
});
afterAll(() => env[Symbol.asyncDispose]());

describe('rollcall token', () => {
  test('an empty list says whether the token covers the service', async () => {
    const out = inDirectory('narrow');
    await token(`create narrow --allow read:default/pay* --allow backup:* --out ${out}`, admin());
    const hintFor = async (name: string) =>
      (await run(['instances', name, '--token-file', out])).err;
    expect(await hintFor('ledger')).toBe(
      'rollcall: permission_denied: narrow has no permission to read default/ledger',
    );
    expect(await hintFor('payroll')).toContain('There is no service payroll');
    for (const command of ['explain', 'explain --service', 'history', 'history --service']) {
      const errorFor = async (name: string) =>
        (await run([...command.split(' '), name, '--token-file', out])).err;
      expect(await errorFor('ledger')).toContain(
        command === 'history --service'
          ? 'no permission to read default/ledger'
          : 'The grant narrow does not cover ledger',
      );
      expect(await errorFor('payroll')).not.toContain('does not cover');
    }
    await token('revoke narrow', admin());
  });

  test('member list explains why a backup token is not enough', async () => {
    const out = inDirectory('nightly');
    await token(`create --name nightly --allow backup:* --out ${out}`, admin());
    const { exitCode, err } = await run(['member', 'list', '--token-file', out]);
    await token('revoke nightly', admin());
    expect([exitCode, err]).toEqual([1, expect.stringContaining('nightly permits only backups')]);
  });

  test('creates no token if its file cannot be created', async () => {
    const out = inDirectory('none/ci');
    const created = await token(`create --name lost --allow read:* --out ${out}`, admin());
    expect(created.err).toBe(
      `rollcall: --out: ${out} cannot be created: its directory does not exist`,
    );
    expect((await token('list', admin())).out).not.toContain('lost');
  });

  test('prints only the token to stdout, and its permissions to stderr', async () => {
    const created = await token('create --name ci --allow register:default/payment', admin());
    expect(created.out).toMatch(/^rct_[\w-]{43}$/);
    expect(created.err).toBe(
      'the grant ci allows register:default/payment; the token is shown only once',
    );
    const args = [
      'register',
      '--service',
      'payment',
      '--host',
      '10.0.0.1',
      '--port',
      '80',
      '--id',
      'p',
    ];
    const environment = { ROLLCALL_TOKEN: created.out };
    expect(await run(args, environment)).toMatchObject({ exitCode: 0 });
    expect(await run(['services'], environment)).toMatchObject({ exitCode: 0 });
    expect(await run(['deregister', 'p'], environment)).toEqual({
      exitCode: 1,
      out: '',
      err: expect.stringMatching(
        /^rollcall: permission_denied: ci has no permission to deregister default\/\*$/m,
      ),
    });
    const anonymous = await run(['services']);
    expect(anonymous.exitCode).toBe(1);
    expect(anonymous.err).toContain('ROLLCALL_TOKEN');
    // Restart scripts and rollcall dev wait for the cluster this way.
    expect(await run(['status', '--wait', '5'])).toEqual({
      exitCode: 0,
      out: expect.stringContaining('leader'),
      err: 'Cluster problems and counts are hidden without the read:* permission.',
    });
    const statusOf = async (by: Readonly<Record<string, string>>): Promise<unknown> =>
      JSON.parse((await run(['status', '--json'], by)).out).nodes[0];
    const unknown = { instances: null, watches: null, checked_instances: null };
    const withheld = expect.arrayContaining(['instances', 'problems']);
    expect(await statusOf(environment)).toMatchObject({ ...unknown, withheld, problems: [] });
    expect(await statusOf({})).toMatchObject({ ...unknown, members: [] });
    expect(await statusOf(admin())).toMatchObject({ instances: '1', watches: '0', withheld: [] });
  });

  test('accepts an expiry date, and keeps it to the millisecond', async () => {
    const created = await token('create --name dated --allow read:* --expires 2100-01-01', admin());
    expect(created.err).toContain('the grant dated allows read:* until 2100-01-01 00:00;');
    const changed = await token('change dated --expires 2099-06-30T18:00+02:00 --json', admin());
    const end = String(Date.UTC(2099, 5, 30, 16));
    expect(JSON.parse(changed.out)).toMatchObject({ grant: { expires_at_ms: end } });
    await token('revoke dated', admin());
  });

  test('lists grants and their permissions, but never a token', async () => {
    await token('create --name office --network 10.1.0.0/16,any --allow read:*', admin());
    await token('create --name web --certificate --expires 90d --allow all:shop/web*', admin());
    const { out } = await token('list', admin());
    const rows = out.split('\n').map((line) => line.split(/ {2,}/).slice(0, 3).join(' | '));
    expect(rows).toEqual(
      expect.arrayContaining([
        'NAME | CREDENTIAL | PERMISSIONS',
        'bootstrap | token | all:*',
        'office | 10.1.0.0/16,0.0.0.0/0,::/0 | read:*',
        'web | certificate | all:shop/web*',
      ]),
    );
    expect(out).not.toContain('rct_');
    const json = JSON.parse((await token('list --json', admin())).out);
    expect(json).toMatchObject({ closed: true });
    // A typo must fail, because the intended token is still valid.
    expect(await token('revoke wbe no!body office', admin())).toEqual({
      exitCode: 1,
      out: 'revoked office',
      err: 'office has lost read:*\nrollcall: there is no grant named wbe: did you mean web?; there is no grant named no!body',
    });
  });

  test('strips pasted whitespace and quotes from names, times and networks', async () => {
    const create = ['token', 'create', ' quoted ', '--allow', ' READ : * ', '--expires', '"90d"'];
    expect(await run([...create, '--network', '"10.7.0.0 /16, [fd00::7]"'], admin())).toMatchObject(
      {
        exitCode: 0,
        err: expect.stringMatching(/^the grant quoted allows read:\* until /),
      },
    );
    const mapped = ['token', 'create', 'mapped', '--allow', 'read:*', '--network'];
    await run([...mapped, '::ffff:10.8.0.0/112'], admin());
    const { out } = await token('list', admin());
    expect(out).toContain('10.7.0.0/16,fd00::7/128');
    expect(out).toContain('10.8.0.0/16');
    expect(
      await run(['token', 'change', '"quoted"', '--allow', 'read:a/*'], admin()),
    ).toMatchObject({
      out: expect.stringMatching(/^the grant quoted allows read:a\/\* until /),
    });
    expect(await run(['token', 'revoke', 'quoted,', 'mapped'], admin())).toMatchObject({
      out: 'revoked quoted\nrevoked mapped',
    });
  });

  test('marks expired grants', async () => {
    await token('create --name brief --allow read:* --expires 1ms', admin());
    await token('create --name long --allow read:* --expires 1h', admin());
    const { out } = await token('list', admin());
    const rowOf = (name: string): string | undefined =>
      out.split('\n').find((line) => line.startsWith(name));
    expect(rowOf('brief')).toMatch(/expired$/);
    expect(rowOf('long')).toMatch(/\d$/);
  });

  test('shows who changed each grant, and suggests a similar name', async () => {
    await token('create --name Ann --allow read:*', admin());
    await token('revoke Ann', admin());
    const { out } = await token('history Ann', admin());
    const rows = out.split('\n').map((line) => line.split(/ {2,}/).slice(1).join(' | '));
    expect(rows).toEqual([
      'WHO | FROM | NAME | WHAT',
      'bootstrap | 127.0.0.1 | Ann | revoked, was read:*',
      'bootstrap | 127.0.0.1 | Ann | created, allows read:*',
    ]);
    const typo = await token('history --name ann', admin());
    expect(typo.err).toMatch(/^No matching changes\. .*\nDid you mean Ann\?$/);
    // An existing name gets no suggestion, even if one that differs only in case changed later.
    await token('create --name ann --allow read:*', admin());
    await token('revoke Ann', admin());
    await token('create --name Ann --allow read:*', admin());
    const silent = await token('history ann --since 1ms', admin());
    expect(silent.err).toMatch(/^No matching changes\. .*Z\.$/);
    const few = await token('history --limit 1 --json', admin());
    expect(JSON.parse(few.out).entries).toHaveLength(1);
    expect(await token('history a --name b', admin())).toMatchObject({
      exitCode: 2,
      err: 'rollcall: --name: conflicts with the name argument: a',
    });
  });

  test('copies the permissions of another grant, and changes them', async () => {
    await token('create a --allow read:one/*', admin());
    expect(await token('change A --allow read:*', admin())).toMatchObject({
      exitCode: 1,
      err: 'rollcall: there is no grant named A: did you mean a?',
    });
    const like = await token('create --name b --like a', admin());
    expect(like.err).toContain('the grant b allows read:one/*');
    expect(await token('change b --allow read:two/*', admin())).toMatchObject({
      out: 'the grant b allows read:two/*',
    });
    const own = await token('list', { ROLLCALL_TOKEN: like.out });
    expect(own.out.split('\n')).toHaveLength(2);
  });

  test.for([
    ['create --name x', '--allow: required, as in read:*'],
    ['create --allow read:*', '--name: required, as in --name payment'],
    ['create y --name x --allow read:*', '--name: conflicts with the name argument: y'],
    ['create y --allow read:a/* read:b/*', '--allow: repeat the flag for each value'],
    ['change y --allow read:a/* read:b/*', '--allow: repeat the flag for each value'],
    [
      'create y --allow read:* --network 10.0.0.1 10.0.0.2',
      '--network: repeat the flag for each value: --network 10.0.0.2',
    ],
    ['create my app --allow read:*', 'name: "my app" contains spaces: use my-app'],
    ['create --name=my\u00a0app --allow read:*', '@ -: use my-app'],
    ['create y --allow read:* --out=', '--out: is empty: specify the path of a new file'],
    [
      'create --name x --allow read:a/* read:b/*',
      '--allow: repeat the flag for each value: --allow read:b/*',
    ],
    [
      'create --name x --allow payments',
      '--allow: "payments" is not a permission: use read, register, deregister, operate, dns, backup or delegate, then a colon and a scope',
    ],
    [
      'create --name x --allow read:payments',
      '--allow: "payments" could be a namespace or a service: use payments/* for the namespace, or default/payments for the service',
    ],
    ['create --name x --allow regster:*', '--allow: "regster" is not a permission: use register'],
    [
      'create --name x --allow read',
      '--allow: "read" has no scope: use read:* for all services, or read:NAMESPACE/SERVICE',
    ],
    ['create --name x! --allow read:*', 'rollcall: --name: has the character !'],
    ['create --nmae x --allow read:*', "unknown option '--nmae' (Did you mean --name?)"],
    ['create --name=-x --allow read:*', '--name: must not begin with a hyphen'],
    ['change x! --allow read:*', 'rollcall: name: has the character !'],
    ['create --name x --allow read:* --expires 1M', '--expires: "1M" is not a duration or date'],
    [
      'change x --expires 2026-01-01',
      '--expires: "2026-01-01" is in the past: 2026-01-01 00:00 UTC',
    ],
    ['create --name x --allow read:* --expires 101y', '--expires: is more than 100 years'],
    [
      'create --name x --allow read:* --expires soon',
      '--expires: "soon" is not a duration or date: use 90d, 12h or a date such as 2027-06-30',
    ],
    [
      'create --name x --allow read:* --network 10.0.0.0/8,here',
      '--network (number 2): "here" is not an address range: use a range such as 10.0.0.0/8, or any',
    ],
    [
      'create --name x --allow read:* --network any --out x.token',
      '--out: there is no token to write with --network',
    ],
    ['list --token-file rct_abc', '--token-file: expects a file'],
    ['list --token-file=', '--token-file is empty'],
  ] as const)('rejects %s', async ([line, problem]) => {
    const { exitCode, err } = await token(line, line.startsWith('list') ? {} : admin());
    expect(err).toContain(problem);
    expect(exitCode).toBe(2);
  });

  test('creates the file before the token, which cannot be retrieved again', async () => {
    writeFileSync(inDirectory('taken'), '');
    const line = `create --name lost --allow read:* --out ${inDirectory('taken')}`;
    expect(await token(line, admin())).toMatchObject({ exitCode: 1 });
    expect((await token('list', admin())).out).not.toContain('lost');
    const invalid = `create --name a! --allow read:* --out ${inDirectory('unused')}`;
    expect(await token(invalid, admin())).toMatchObject({ exitCode: 2 });
    expect(existsSync(inDirectory('unused'))).toBe(false);
  });
});

const secret = (): string => readFileSync(inDirectory('admin'), 'latin1').trim();

describe('a token file', () => {
  test.for<[string, (token: string) => Buffer]>([
    ['with a BOM and CRLF', (text) => Buffer.from(`\u{feff}${text}\r\n`)],
    ['in UTF-16, as PowerShell writes it', (text) => Buffer.from(`\u{feff}${text}\r\n`, 'utf16le')],
    ['as a quoted assignment', (text) => Buffer.from(`ROLLCALL_TOKEN="${text}"\n`)],
    ['as a header', (text) => Buffer.from(`Authorization: Bearer ${text}`)],
  ])('is read %s', async ([, write]) => {
    writeFileSync(inDirectory('file'), write(secret()));
    const args = ['token', 'list', '--token-file', inDirectory('file')];
    expect(await run(args)).toMatchObject({ exitCode: 0 });
  });

  test.for([
    ['in quotes', (path: string) => `"${path}"`],
    ['with a trailing newline', (path: string) => `${path}\r\n`],
    ['after a space', (path: string) => ` ${path}`],
  ] as const)('is found through a variable that has its path %s', async ([, write]) => {
    const environment = { ROLLCALL_TOKEN: write(inDirectory('admin')) };
    expect(await run(['services'], environment)).toMatchObject({ exitCode: 0 });
  });

  test.for<[string, (token: string) => string, string]>([
    ['nothing', () => '\r\n', 'is empty: it must contain the token'],
    [
      'two tokens',
      (text) => `${text}\n${text.slice(0, -1)}_\n`,
      'contains 2 tokens: keep only one',
    ],
  ])('that contains %s gives a specific error', async ([, write, problem]) => {
    writeFileSync(inDirectory('file'), write(secret()));
    const { exitCode, err } = await run(['services', '--token-file', inDirectory('file')]);
    expect({ exitCode, err }).toEqual({ exitCode: 2, err: expect.stringContaining(problem) });
  });

  test('that is missing is named by its normalized path', async () => {
    expect((await run(['services'], { ROLLCALL_TOKEN: '"gone.token"' })).err).toBe(
      'rollcall: ROLLCALL_TOKEN: gone.token cannot be read: no such file',
    );
  });

  test('without a valid token gives an error that names the file and hides its content', async () => {
    writeFileSync(inDirectory('file'), `${secret().slice(0, -1)}\n`);
    const { exitCode, err } = await run(['services'], { ROLLCALL_TOKEN_FILE: inDirectory('file') });
    expect(exitCode).toBe(2);
    expect(err).toBe(
      `rollcall: ROLLCALL_TOKEN_FILE: ${inDirectory('file')} does not contain a complete token: expected rct_ followed by 43 characters`,
    );
    const cut = await run(['services'], { ROLLCALL_TOKEN: secret().slice(0, -1) });
    expect(cut.err).not.toContain(secret().slice(4, 20));
  });

  // `docker run --env-file` does not strip quotes.
  test.for<[string, (token: string) => string, number]>([
    ['in quotes', (text) => `"${text}"`, 0],
    ['as a header', (text) => `Authorization: Bearer ${text}`, 0],
    ['truncated, with one quote', (text) => `'${text.slice(0, -1)}`, 2],
    ['truncated, with a prefix', (text) => `token=${text.slice(0, -1)}`, 2],
    ['in a foreign format', () => 'hvs.c0ffee00123456789abcdef012345678', 2],
    ['as an unknown UUID', () => 'c0ffee00-1234-5678-9abc-def012345678', 1],
  ])('in ROLLCALL_TOKEN, %s, is never printed', async ([, write, exitCode]) => {
    const given = write(secret());
    const result = await run(['token', 'list'], { ROLLCALL_TOKEN: given });
    expect(result.exitCode).toBe(exitCode);
    const inner = given.replace(/^.*rct_/, '');
    expect(result.err).not.toContain(inner.slice(4, 20));
  });
});

test('explains how to recover once no grant can create tokens', async () => {
  await token('create --name brief-operator --allow operate:* --expires 1ms', admin());
  await token('create --name operator --allow read,operate:*', admin());
  const one = await token('revoke operator', admin());
  expect(one).toEqual({ exitCode: 0, out: 'revoked operator', err: '' });
  const last = await token('revoke bootstrap', admin());
  expect(last).toMatchObject({ exitCode: 0, out: 'revoked bootstrap' });
  expect(last.err).toContain("token bootstrap --data-dir DIR on a node's host");
});

test('create, change, bootstrap and status warn of a network grant with operate:*', async () => {
  await using fresh = await startFixture();
  await newestLevel(fresh.node);
  const warns = async (line: string): Promise<boolean> => {
    const { exitCode, err } = await run(line.split(' '), { ROLLCALL_ENDPOINTS: fresh.address });
    expect(exitCode).toBe(0);
    return err.includes('gives operate:* to anonymous clients');
  };
  expect(await warns('token create ops --allow all:*')).toBe(false);
  expect(await warns('token create shop --network 10.0.0.0/8 --allow all:shop/*')).toBe(false);
  expect(await warns('token create anyone --network any --allow all:*')).toBe(true);
  expect(await warns('token bootstrap')).toBe(true);
  expect(await warns('token change anyone --allow read,operate,backup:*')).toBe(true);
  expect(await warns('status')).toBe(true);
  expect(await warns('token change anyone --allow register,deregister:*')).toBe(false);
  expect(await warns('status')).toBe(false);
});
