// Tenant isolation: two tenants in separate namespaces each send 1000 random requests. On every
// API, a tenant's responses are the same with or without the other tenant, except for revisions,
// generations and tokens.
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { until } from '../../support/poll.ts';
import { startConsulFixture } from '../integrations/consul/api/consul-fixture.ts';
import { everyRoute } from './every-call.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';
import { type Exchange, Tenant } from './tenant.ts';

const CALLS = 1000;

interface Transcript {
  readonly calls: readonly Exchange[];
  readonly watched: readonly unknown[];
}

async function runTenant(hasOther: boolean): Promise<Transcript> {
  await using http = await startHttpFixture();
  await using consul = await startConsulFixture({ env: http.env });
  const { node } = http.env;
  await newestLevel(node);
  // Created from this host, before access control is enabled.
  const make = async (name: string, allow: string, more: object = {}): Promise<string> => {
    const { json, text } = await http.send('POST', '/v1/tokens', { name, allow, ...more });
    expect(json, text).toHaveProperty('grant');
    return json['token'];
  };
  const one = {
    own: 'one',
    other: 'default',
    token: await make('one', 'all,delegate:one/*'),
    seed: 1,
  };
  const admin = { authorization: `Bearer ${await make('admin', 'all:*')}` };
  await make('dns', 'read:one/*', { proof: 'network', networks: '127.0.0.1' });
  // The other tenant owns the default namespace, which the `consul.` DNS zone serves.
  const two = hasOther ? await make('default', 'all,delegate:default/*') : undefined;
  await node.writes.execute(
    {
      kind: 'makeGrant',
      name: 'bootstrap',
      credential: { kind: 'certificate' },
      rules: [{ permissions: ['operate'], namespace: '*', service: '*' }],
      expiresAtMs: 0,
      requestId: '',
      purpose: 'bootstrap',
    },
    { requestId: '', actor: '', from: '' },
  );
  const tenant = new Tenant(http, one);
  // Otherwise the first write could become part of that state in only one of the runs.
  await until('the initial state of both watches', () => tenant.watched.length === 2);
  const other =
    two === undefined
      ? undefined
      : new Tenant(http, { own: 'default', other: 'one', token: two, seed: 2 });
  const routes = await everyRoute(http.url);
  const calls: Exchange[] = [];
  for (let at = 0; at < CALLS; at++) {
    // A heartbeat in the millisecond of its registration reads like none.
    for (const startMs = Date.now(); Date.now() === startMs;) await setImmediate();
    calls.push(await tenant.step());
    if (at % 5 === 0) calls.push(await tenant.readConsul(consul));
    if (at % 100 === 99) calls.push(...(await tenant.readAll(routes)));
    await other?.step();
  }
  other?.end();
  // The lookups of a revoked grant stay in the table of callers.
  if (hasOther)
    expect((await http.send('DELETE', '/v1/tokens/default', undefined, admin)).status).toBe(200);
  calls.push(...(await tenant.readAll(routes)));
  await tenant.sync('goodbye');
  tenant.end();
  return { calls, watched: tenant.watched };
}

test('a tenant gets the same responses whether or not another tenant exists', async () => {
  const alone = await runTenant(false);
  const together = await runTenant(true);
  for (const [position, { what, result }] of alone.calls.entries()) {
    expect(together.calls[position], `call ${position}: ${what}`).toEqual({ what, result });
  }
  expect(together.watched).toEqual(alone.watched);
  // Guards against a vacuous run.
  expect(alone.watched.length).toBeGreaterThan(50);
  const responses = new Set(alone.calls.map(({ result }) => JSON.stringify(result)));
  expect(responses.size).toBeGreaterThan(100);
});
