// Consul's KV store, which Rollcall does not have. Reads fail unless --consul-kv-reads is `empty`,
// because a client that finds no key uses its default settings.
import { redactSecrets } from '../../../shared/model/access/redact-secrets.ts';
import { shown } from '../format/json-fields.ts';
import type { BlockingQueries } from './blocking-queries.ts';
import { consulError } from './errors.ts';
import { textBody } from './json-body.ts';
import type { ConsulContext, ConsulRoute } from './route.ts';
import { notImplemented } from './unsupported.ts';
import { warnRateLimited } from './warnings.ts';

/** Consul's limit for a value, so that a valid write gets 501 rather than 413. */
const VALUE_BYTES = 512 * 1024;
const NO_BODY = textBody('');
const NO_KEYS = textBody('[]');

const NO_STORE =
  'Rollcall has no KV store: start the node with --consul-upstream to forward reads to Consul, or ' +
  'with --consul-kv-reads empty if no client needs a key';

const write = (): Promise<never> => Promise.reject(notImplemented('writes to /v1/kv'));

export function kvRoutes(context: ConsulContext, queries: BlockingQueries): readonly ConsulRoute[] {
  const read: ConsulRoute['handle'] = (call) => {
    const { from } = call.caller.origin();
    const key = shown(redactSecrets(call.id));
    warnRateLimited(
      context,
      { event: 'consul_kv_read', from, key },
      `${from} read "${key}" from Consul's KV store, which Rollcall does not have: set --consul-upstream if the client needs that key`,
      `${from} ${key}`,
    );
    if (context.settings.kvReads === 'fail') throw consulError(501, NO_STORE);
    const listsRoot = call.id === '' && call.query.has('keys');
    return queries.serveConstant(call, listsRoot ? 200 : 404, listsRoot ? NO_KEYS : NO_BODY);
  };
  return [
    { method: 'GET', path: '/kv', id: '', handle: read },
    { method: 'PUT', path: '/kv', id: '', bodyBytes: VALUE_BYTES, handle: write },
    { method: 'DELETE', path: '/kv', id: '', handle: write },
  ];
}
