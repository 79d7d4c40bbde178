// Rotation and delegation through the CLI and HTTP, on a running node.
import { expect, test } from 'vitest';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { runAt } from './live-cli.ts';

async function start() {
  const http = await startHttpFixture();
  const { node, address } = http.env;
  await newestLevel(node);
  const admin = (await runAt(address, 'token bootstrap')).out;
  const rollcall = (line: string, token = admin) =>
    runAt(address, line, { environment: { ROLLCALL_TOKEN: token } });
  return { http, admin, rollcall, [Symbol.asyncDispose]: () => http[Symbol.asyncDispose]() };
}

test('the previous token works until the overlap ends, which also ends its streams', async () => {
  await using env = await start();
  const { rollcall, http } = env;
  const first = (await rollcall('token create web --allow read:*')).out;
  const { out: second, err } = await rollcall('token rotate web');
  expect(err).toContain('the grant web allows read:*; previous tokens are valid until');
  expect(JSON.parse((await rollcall('token list --json', first)).out).own).toMatchObject({
    name: 'web',
    previous_token: true,
  });
  expect((await rollcall('token list')).out).toMatch(/^web +token, overlap until/m);
  const headers = { authorization: `Bearer ${first}` };
  const watch = await fetch(`${http.url}/v1/services/web/watch`, { headers });
  expect(watch.status).toBe(200);

  await rollcall('token rotate web --keep-token --overlap 50ms');
  expect(await watch.text()).toContain('this token of web was rotated');
  expect((await rollcall('services', first)).err).toContain('use the new token');
  expect((await rollcall('services', second)).exitCode).toBe(0);
  expect((await rollcall('token history web')).out).toContain('rotated, overlap until');
  expect((await rollcall('token rotate wep')).err).toContain('did you mean web?');
});

test('an overlap needs a unit, and cannot be ended with a token that depends on it', async () => {
  await using env = await start();
  const { rollcall } = env;
  for (const overlap of ['24', '31d'])
    expect((await rollcall(`token rotate bootstrap --overlap ${overlap}`)).err).toContain('24h');
  const next = (await rollcall('token rotate bootstrap --overlap 30d')).out;
  const end = 'token rotate bootstrap --keep-token --overlap 0';
  expect((await rollcall(end)).err).toContain('would invalidate the token of this request');
  expect((await rollcall('services')).exitCode).toBe(0);
  expect((await rollcall(end, next)).exitCode).toBe(0);
  expect((await rollcall('services')).exitCode).toBe(1);
});

test('a retried rotation returns the same token, or an error if it cannot', async () => {
  await using env = await start();
  const first = (await env.rollcall('token create web --allow read:*')).out;
  const rotate = (key: string, body: object) =>
    env.http.send('POST', '/v1/tokens/web/rotate', body, {
      authorization: `Bearer ${env.admin}`,
      'idempotency-key': key,
    });
  const body = { secret: 's'.repeat(32), overlap_ms: 0 };
  const { token } = (await rotate('a', body)).json;
  expect((await rotate('a', body)).json).toMatchObject({ token });
  expect((await env.rollcall('services', first)).exitCode).toBe(1);
  expect([(await rotate('b', {})).status, (await rotate('b', {})).status]).toEqual([200, 409]);
  expect((await env.rollcall('services', token)).exitCode).toBe(0);
});

test('a team lists only its own grants, and a revocation names them', async () => {
  await using env = await start();
  const { rollcall } = env;
  const shop = (await rollcall('token create shop --allow all,delegate:shop/*')).out;
  await rollcall('token create cart --allow register:shop/cart', shop);
  const { out } = await rollcall('token list', shop);
  expect(out.match(/^\w+/gm)).toEqual(['NAME', 'cart', 'shop']);
  expect(out).toContain('shop (issuer)');
  expect(await rollcall('token revoke shop cart')).toMatchObject({
    exitCode: 0,
    out: 'revoked shop\nrevoked cart, which shop had issued',
  });
  expect((await rollcall('token history cart')).out).toContain('also revoked cart');
});

test('the procedure for a leak ends and lists what a previous token issued', async () => {
  await using env = await start();
  const { rollcall } = env;
  const leaked = (await rollcall('token create shop --allow all,delegate:shop/*')).out;
  await rollcall('token create cart --allow register:shop/cart', leaked);
  expect((await rollcall('token rotate shop')).err).toMatch(/stay valid: cart; .*--leaked-since/);
  const issued = (await rollcall('token create shop-ci --allow all:shop/*', leaked)).out;
  const rotated = (await rollcall('token rotate cart', leaked)).out;
  const history = (await rollcall('token history shop')).out;
  expect(history).toMatch(/shop \(previous token\) .* shop-ci +created/);
  expect(history).toMatch(/shop \(previous token\) .* cart +rotated/);
  expect(history).toMatch(/shop +127\S+ +cart +created/);
  const exitCodes = () =>
    Promise.all(
      [leaked, issued, rotated].map(async (one) => (await rollcall('services', one)).exitCode),
    );

  const procedure = 'token rotate shop --leaked-since 1h';
  expect((await rollcall(`${procedure} --dry-run`)).err).toContain('would revoke shop-ci');
  expect((await rollcall(`${procedure} --dry-run`, issued)).err).toContain('requires operate:*');
  expect((await rollcall(`${procedure} --overlap 1h`)).err).toContain('remove --overlap');
  expect((await rollcall('token rotate shop --leaked-since 2099-01-01')).err).toContain('future');
  expect(await exitCodes()).toEqual([0, 0, 0]);
  const { out, err } = await rollcall(procedure);
  expect(err).toContain('revoked cart\nrevoked shop-ci');
  expect(await exitCodes()).toEqual([1, 1, 1]);
  expect((await rollcall('services', out)).exitCode).toBe(0);
  expect((await rollcall('token history cart')).out).toContain('leaked, so also revoked cart');
});

test('a revoked administrator names its grants, and a retried leak returns the same list', async () => {
  await using env = await start();
  const { rollcall } = env;
  const leaked = (await rollcall('token create ops --allow all:*')).out;
  await rollcall('token create hidden --allow read:*', leaked);
  expect((await rollcall('token revoke ops')).err).toContain('from ops stay valid: hidden');
  await rollcall('token create ops --allow all:*');
  const body = { secret: 's'.repeat(32), leaked_since: '1h' };
  const headers = { authorization: `Bearer ${env.admin}`, 'idempotency-key': 'a' };
  const first = await env.http.send('POST', '/v1/tokens/ops/rotate', body, headers);
  expect(first.json).toMatchObject({ revoked: ['hidden'], derived: [] });
  expect((await env.http.send('POST', '/v1/tokens/ops/rotate', body, headers)).json).toEqual(
    first.json,
  );
});
