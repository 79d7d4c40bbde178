// Fills the registry for tests of the read routes, and reads the index of a response.
import type { RegisterItem } from '../../../../../src/core/registry/index.ts';
import { until } from '../../../../support/poll.ts';
import { itemOf } from '../../../core/registry/fixtures.ts';
import type { HttpFixture } from '../../../api/http/http-fixture.ts';

const WRITE = { requestId: '', actor: '', from: '' };

export type ItemFields = Parameters<typeof itemOf>[0];

export async function put({ env }: HttpFixture, ...fields: readonly ItemFields[]): Promise<void> {
  const items: RegisterItem[] = fields.map((one) => itemOf({ ttlMs: 600_000, ...one }));
  await env.node.writes.execute({ kind: 'registerBatch', items }, WRITE);
}

export const indexOf = ({ headers }: { readonly headers: Headers }): number =>
  Number(headers.get('x-consul-index'));

export const idsOf = ({ json }: { readonly json: readonly { Service: { ID: string } }[] }) =>
  json.map(({ Service }) => Service.ID);

/** Resolves once this many queries are blocked. */
export const blocked = ({ env }: HttpFixture, count: number): Promise<void> =>
  until(`${count} blocked queries`, () => env.node.status().watches === count);
