// The steps before and after samples that several interfaces share.
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Fixture } from '../fixture.ts';
import { smallService } from '../population.ts';
import { http } from '../request.ts';
import { type Action, runSteps, type Step } from '../sample.ts';

export const setStatus = (id: string, status: string): Action =>
  http(`PUT /v1/instances/${id}/status`, { body: { status } });

/** Changes the service `web`, and leaves it as it was. */
export const changeOfHealth = (fixture: Fixture): Promise<void> =>
  runSteps(fixture, [setStatus('web-9', 'draining'), setStatus('web-9', 'healthy')]);

/** An eleventh instance of `web`. */
export const EXTRA = { service_name: 'web', instance_id: 'extra', host: '127.3.0.1', port: 80 };

export const addExtra = (fields: object = {}): Action =>
  http('POST /v1/register', { body: { ...EXTRA, ttl_ms: 3_600_000, ...fields } });
export const addReported = addExtra({ checks: ['reported:1h'], ttl_ms: undefined });
export const remove = (id: string): Action => http(`DELETE /v1/instances/${id}`);

/** Ten more instances of `web`. */
export const BATCH = smallService('batch').map((one) => ({ ...one, service_name: 'web' }));
export const addBatch = http('POST /v1/register/batch', { body: { instances: BATCH } });
export const removeBatch = BATCH.map(({ instance_id: id }) => remove(id));

/** Leaves the service `gone` without instances. */
export const emptyService: readonly Step[] = [addExtra({ service_name: 'gone' }), remove('extra')];

const define = (name: string, body: object): Action =>
  http(`PUT /v1/definitions/${name}`, { body });
export const undefine = (name: string): Action => http(`DELETE /v1/definitions/${name}?force=true`);
export const splitWeb = define('web', { split: [{ selector: { version: 'v2' }, percent: 10 }] });
/** Matches ten instances. */
export const defineAlias = define('alias', { selector: { metadata: { app: 'app-1' } } });

export const createToken = http('POST /v1/tokens', { body: { name: 'ci', allow: ['read:*'] } });
export const revokeToken = http('DELETE /v1/tokens/ci');

/** Empties the directory `scratch`. */
export function clearScratch({ directory }: Fixture): void {
  rmSync(join(directory, 'scratch'), { recursive: true });
  mkdirSync(join(directory, 'scratch'));
}
