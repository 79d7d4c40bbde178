// /v1/cluster/hour on a node that has just started: all series have the same length.
import { credentials, Metadata } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { newestLevel } from '../grpc/server-fixture.ts';
import { startHttpFixture } from './http-fixture.ts';
import { closing } from '../../../support/disposable.ts';
import { runAt } from '../../programs/cli/live-cli.ts';

test('reports the leader history and every documented series', async () => {
  await using http = await startHttpFixture();
  const hour = async (): Promise<Record<string, unknown>> =>
    (await http.fetch('/v1/cluster/hour')).json;
  await pollUntil(async () => ((await hour())['leaders'] as readonly unknown[]).length > 0, {
    what: 'a leader in the history',
  });
  const body = await hour();
  expect(body).toMatchObject({
    step_ms: 10_000,
    leaders: expect.arrayContaining([
      { since_ms: expect.stringMatching(/^\d{13}$/), node_id: 'n1', term: expect.any(String) },
    ]),
  });
  const document = (await http.fetch('/openapi.json')).json as {
    readonly paths: Record<string, { readonly get: { readonly responses: object } }>;
  };
  const schema = JSON.stringify(document.paths['/cluster/hour']?.get.responses);
  for (const name of Object.keys(body)) expect(schema).toContain(`"${name}":`);
});

const auth = (by: string): { readonly headers: Record<string, string> } => ({
  headers: by === '' ? {} : { authorization: `Bearer ${by}` },
});

test('cluster-wide statistics require unrestricted read access', async () => {
  await using http = await startHttpFixture();
  await newestLevel(http.env.node);
  const access = new (clientConstructors().Access)(http.env.address, credentials.createInsecure());
  const { token } = await rpc(access, 'bootstrap', {});
  access.close();
  const few = await http.send(
    'POST',
    '/v1/tokens',
    { name: 'few', allow: 'read:default/payment' },
    auth(token).headers,
  );
  const { token: narrow } = few.json as { readonly token: string };
  const statuses = await Promise.all(
    ['', narrow, token].map(async (by) => (await http.fetch('/v1/cluster/hour', auth(by))).status),
  );
  expect(statuses).toEqual([401, 403, 200]);
  const cluster = async (by: string) => (await http.fetch('/v1/cluster', auth(by))).json;
  for (const by of ['', narrow]) {
    expect(await cluster(by)).toMatchObject({ instances: null, watches: null, problems: [] });
  }
  expect(await cluster(token)).toMatchObject({ instances: '0', watches: '0', withheld: [] });
  // The console shows only the buttons that the rules of this grant allow.
  const own = (await http.fetch('/v1/tokens', auth(token))).json;
  expect(own).toMatchObject({ caller: 'bootstrap', grants: [{}, {}] });
});

test("with access control, only a reader of everything who asks gets the cluster's UUID", async () => {
  await using http = await startHttpFixture();
  await newestLevel(http.env.node);
  const { clusterUuid } = http.env.node.status();
  const overHttp = async (token = '') => (await http.fetch('/v1/cluster', auth(token))).text;
  expect(await overHttp()).toContain(clusterUuid);
  const token = (await runAt(http.env.address, 'token bootstrap')).out;
  using cluster = closing(
    new (clientConstructors().Cluster)(http.env.address, credentials.createInsecure()),
  );
  const overGrpc = (request: object, bearer?: string) => {
    const metadata = Metadata.fromHttp2Headers(bearer ? auth(bearer).headers : {});
    return new Promise((resolve) =>
      cluster.status(request, metadata, (_, status) => resolve(status?.cluster_uuid)),
    );
  };
  const digest = await overGrpc({ with_uuid: true });
  expect(digest).toMatch(/^[0-9a-f]{32}$/);
  expect(digest).not.toBe(clusterUuid);
  // The SDK of 0.4.0 compares these two before it sends its token to a discovered member.
  expect(await overGrpc({}, token)).toBe(digest);
  expect(await overGrpc({ with_uuid: true }, token)).toBe(clusterUuid);
  expect(await overHttp()).toContain(digest);
  expect(await overHttp(token)).toContain(clusterUuid);
});
