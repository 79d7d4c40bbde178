// `token create --adopt`: a Consul secret authenticates like a token, and is never disclosed.
import { expect, test } from 'vitest';
import { TokenSource } from '../../../../src/client/index.ts';
import { clientFor } from '../../../support/client-for.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { runAt } from './live-cli.ts';

const SECRET = 'C0FFEE00-1111-4222-8333-abcdefabcdef';
const OTHER = SECRET.replace('1111', '5555');
const http = disposeAfterAll(await startHttpFixture());
await newestLevel(http.env.node);
const admin = (await runAt(http.env.address, 'token bootstrap')).out;

const rollcall = (line: string, f = SECRET, token = admin) =>
  runAt(http.env.address, line, { environment: { ROLLCALL_TOKEN: token }, files: { f } });
const bearer = (token: string) => ({ authorization: `Bearer ${token}` });
const statusWith = async (token: string): Promise<number> =>
  (await http.fetch('/v1/services', { headers: bearer(token) })).status;
const created = await rollcall(
  'token create web --allow read:* --adopt f --json',
  `\ufeff${SECRET}\r\n`,
);

test('the secret authenticates over HTTP and gRPC, in its original case only', async () => {
  expect(JSON.parse(created.out)).toMatchObject({ token: '', grant: { name: 'web' } });
  expect([await statusWith(SECRET), await statusWith(SECRET.toLowerCase())]).toEqual([200, 401]);
  expect(JSON.parse((await rollcall('token list --json', '', SECRET)).out).caller).toBe('web');
  const outputs = [created, await rollcall('token history --json'), http.logged];
  expect(JSON.stringify(outputs)).not.toMatch(/c0ffee/i);
});

test.for([
  ['two --adopt f', SECRET, 'is already the token of the grant web'],
  ['two --adopt f', `${OTHER}\n${SECRET}`, 'must contain only'],
  ['two --adopt f', OTHER.slice(0, -1), 'must contain only'],
  [`two --adopt ${OTHER}`, '', 'takes a file'],
  ['two --adopt f --certificate', OTHER, 'certificate'],
  [`${OTHER} --adopt f`, OTHER, 'contains the secret'],
] as const)('token create %s is rejected without showing %j', async ([line, content, problem]) => {
  const { err } = await rollcall(`token create --allow all:* ${line}`, content);
  expect(err).toContain(problem);
  expect(err).not.toMatch(/c0ffee/i);
  expect(await statusWith(OTHER)).toBe(401);
});

test('a principal without operate:* cannot find out whether a secret is in use', async () => {
  const adopt = (secret: string) =>
    rollcall('token create x --allow read:* --adopt f', secret, SECRET);
  const unused = await adopt(OTHER);
  expect(unused.err).toContain('may not create grants');
  expect(await adopt(SECRET)).toMatchObject({ err: unused.err });
});

test('over HTTP, a retry succeeds, and revocation ends the access', async () => {
  const body = { name: 'api', allow: 'read:*', adopted_secret: OTHER };
  const send = () =>
    http.send('POST', '/v1/tokens', body, { ...bearer(admin), 'idempotency-key': 'k' });
  expect([(await send()).status, (await send()).status, await statusWith(OTHER)]).toEqual([
    200, 200, 200,
  ]);
  await rollcall('token revoke api');
  expect(await statusWith(OTHER)).toBe(401);
});

test('a secret without the proof ADOPTED_TOKEN, which an older node would skip, is rejected', async () => {
  const client = clientFor([http.env.address], {
    token: new TokenSource({ sourceName: 'token', from: admin }, () => 0),
  });
  const request = { name: 'x', allow: ['read:*'], adopted_secret: OTHER };
  await expect(client.access.create(request)).rejects.toThrow('proof ADOPTED_TOKEN');
  client.close();
});
