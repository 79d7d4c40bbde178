// Fixture: a node with the teams `shop`, which has issued several tokens, and `bank`.
import { expect } from 'vitest';
import { credentials } from '@grpc/grpc-js';
import { teamOf } from '../../../../src/shared/scheduling/fair-limit.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { closing } from '../../../support/disposable.ts';
import { rpc } from '../../../support/grpc-client.ts';
import type { ApplyResult, CommandBody } from '../../../../src/core/registry/index.ts';
import { type ItemFields, registerBatch } from '../../core/registry/fixtures.ts';
import { type FixtureOptions, newestLevel } from '../grpc/server-fixture.ts';
import { type HttpFixture, startHttpFixture } from '../http/http-fixture.ts';

export const times = <T>(length: number, create: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => create(at));

/** The names of the grants that `shop` has issued. */
export const ISSUED = times(12, (at) => `shop-${at}`);

export interface Teams extends AsyncDisposable {
  readonly http: HttpFixture;
  readonly node: HttpFixture['env']['node'];
  readonly headers: (grant: string) => { authorization: string };
  readonly send: (
    grant: string,
    method: string,
    path: string,
    body?: unknown,
  ) => ReturnType<HttpFixture['send']>;
  /** Writes without an API, which is fast enough to fill a table. */
  readonly write: (grant: string, body: CommandBody, requestId?: string) => Promise<ApplyResult>;
}

export async function startTeams(limits: FixtureOptions['limits']): Promise<Teams> {
  const http = await startHttpFixture({ limits: { reserveShares: true, ...limits } });
  const { node } = http.env;
  await newestLevel(node);
  const { Access } = clientConstructors();
  using access = closing(new Access(http.env.address, credentials.createInsecure()));
  const tokens = new Map([['admin', (await rpc(access, 'bootstrap', {})).token]]);
  const headers: Teams['headers'] = (grant) => ({ authorization: `Bearer ${tokens.get(grant)}` });
  const send: Teams['send'] = (grant, method, path, body) =>
    http.send(method, `/v1${path}`, body, headers(grant));
  const issue = async (issuer: string, name: string, rule: string): Promise<void> => {
    const { status, json } = await send(issuer, 'POST', '/tokens', { name, allow: [rule] });
    expect(status).toBe(200);
    tokens.set(name, json['token']);
  };
  await issue('admin', 'bank', 'all:bank/*');
  await issue('admin', 'shop', 'all,delegate:shop/*');
  for (const name of ISSUED) await issue('shop', name, 'all:shop/*');
  const write: Teams['write'] = (actor, body, requestId = '') => {
    const grant = node.registry.grants.byName(actor);
    return node.writes.execute(body, {
      actor,
      from: '',
      requestId,
      grant: grant?.number,
      team: teamOf(grant),
    });
  };
  return {
    http,
    node,
    headers,
    send,
    write,
    [Symbol.asyncDispose]: () => http[Symbol.asyncDispose](),
  };
}

/** Registers permanent instances in the namespace `shop`. */
export const shopBatch = (count: number, fields: (at: number) => ItemFields): CommandBody =>
  registerBatch(
    ...times(count, (at) => ({
      namespace: 'shop',
      instanceId: `i${at}`,
      ttlMs: 0,
      port: at + 1,
      ...fields(at),
    })),
  );
