// Consul's KV store, which is always empty. Reads succeed, because clients that keep optional
// configuration there would otherwise fail to start or retry in a tight loop.
import { redactSecrets } from '../../../shared/model/redact-secrets.ts';
import { shown } from '../format/json-fields.ts';
import type { BlockingQueries } from './blocking-queries.ts';
import { textBody } from './json-body.ts';
import { KV_REMEDY } from './kv-reads.ts';
import type { ConsulContext, ConsulRoute } from './route.ts';
import { notImplemented } from './unsupported.ts';
import { warnRateLimited } from './warnings.ts';

/** Consul's limit for a value, so that a valid write gets 501 rather than 413. */
const VALUE_BYTES = 512 * 1024;
const NO_BODY = textBody('');
const NO_KEYS = textBody('[]');

const write = (): Promise<never> => Promise.reject(notImplemented('writes to /v1/kv'));

export function kvRoutes(context: ConsulContext, queries: BlockingQueries): readonly ConsulRoute[] {
  const read: ConsulRoute['handle'] = (call) => {
    const { from } = call.caller.origin();
    const key = shown(redactSecrets(call.id));
    warnRateLimited(
      context,
      { event: 'consul_kv_read', from, key },
      `${from} read "${key}" from Consul's KV store. ${KV_REMEDY}, or --consul-kv-reads fail`,
      `${from} ${key}`,
    );
    if (context.settings.kvReads === 'fail') throw notImplemented('reads of /v1/kv');
    context.kvReads?.add(from, key);
    const listsRoot = call.id === '' && call.query.has('keys');
    return queries.serveConstant(call, listsRoot ? 200 : 404, listsRoot ? NO_KEYS : NO_BODY);
  };
  return [
    { method: 'GET', path: '/kv', id: '', handle: read },
    { method: 'PUT', path: '/kv', id: '', bodyBytes: VALUE_BYTES, handle: write },
    { method: 'DELETE', path: '/kv', id: '', handle: write },
  ];
}
