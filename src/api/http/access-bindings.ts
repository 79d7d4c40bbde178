// HTTP parameters of the Access calls, which manage grants and read their audit log.
import { InputError } from '../../shared/model/values/input-error.ts';
import { type Expiry, parseExpiry } from '../../shared/input/expiry.ts';
import {
  type FieldReader,
  listOf,
  oneOf,
  quoted,
  readBoolean,
  readName,
  reader,
  readText,
} from '../../shared/model/values/fields.ts';
import { readMilliseconds } from '../../shared/model/values/duration.ts';
import { readTimestamp, unixTimeOf } from '../../shared/input/timestamp.ts';
import { bind, type Bindings } from './binding.ts';
import type { HandlerContext } from './call.ts';
import { HISTORY_PAGE, readCount, sinceMs } from './parameters.ts';
import { objectSchema } from './schema.ts';

/** Accepts a string or a list of strings. */
const readRules = reader({ type: 'array', items: { type: 'string' } }, (path, value) =>
  Array.isArray(value) ? listOf(readText)(path, value) : [readText(path, value)],
);

const expiryReader = ({ clock }: HandlerContext): FieldReader<Expiry> =>
  reader({ type: 'string' }, (path, value) => {
    const text = readText(path, value);
    const expiry = parseExpiry(text, clock.unixNow());
    if (typeof expiry !== 'string') return expiry;
    throw new InputError(path, `${quoted(text)} ${expiry}`);
  });

const expiryFields = (expiry: Expiry | undefined) => ({
  expires_in_ms: expiry?.expiresInMs,
  expires_at_ms: expiry?.expiresAtMs,
});

/** The authentication methods of a grant, which the API calls its `proof`. */
const PROOFS = ['TOKEN', 'CERTIFICATE', 'NETWORK', 'ADOPTED_TOKEN'] as const;

const permissionFields = (context: HandlerContext) => ({
  allow: [readRules, 'Access rules, such as register,deregister:payments/*.'] as const,
  expires: [
    expiryReader(context),
    'Lifetime from now, such as 90d, or an expiry date, such as 2027-06-30. Default: no expiry.',
  ] as const,
});

const SECRET = {
  secret: [
    readText,
    'Random text of 32 to 128 bytes from which the token is derived, so that a retry with the same Idempotency-Key returns the same token.',
  ],
} as const;

const NO_STORE = { 'cache-control': 'no-store' };

const LIST = {
  page_size: [
    readCount,
    'Maximum number of entries. Default: as many as fit in 3 MiB. Limit: 1000.',
  ],
  page_token: HISTORY_PAGE.page_token,
} as const;

const HISTORY = {
  name: [readName, 'Only changes to grants with this name. Default: all grants.'],
  ...HISTORY_PAGE,
} as const;

export const accessBindings: Bindings = {
  ListGrants: (invoke) =>
    bind({ query: objectSchema(LIST), handle: (call) => invoke(call, call.query) }),
  GrantHistory: (invoke, context) =>
    bind({
      query: objectSchema(HISTORY, { since_ms: 'since' }),
      handle: (call) => invoke(call, { ...call.query, since_ms: sinceMs(call.query, context) }),
    }),
  CreateGrant: (invoke, context) =>
    bind({
      query: objectSchema({}),
      body: objectSchema({
        name: [readName, 'Name of the principal.'],
        ...permissionFields(context),
        proof: [oneOf(PROOFS), 'How the principal authenticates. Default: token.'],
        networks: [readRules, 'Address ranges, such as 10.0.0.0/8, if proof is "network".'],
        adopted_secret: [
          readText,
          'The SecretID of a Consul token, to use instead of a new token.',
        ],
        ...SECRET,
      }),
      async handle(call) {
        const { body } = call;
        const response = await invoke(call, {
          proof: body.adopted_secret === undefined ? 'TOKEN' : 'ADOPTED_TOKEN',
          ...body,
          ...expiryFields(body.expires),
        });
        return { ...response, headers: NO_STORE };
      },
    }),
  RotateGrant: (invoke, context) =>
    bind({
      query: objectSchema({}),
      body: objectSchema({
        overlap_ms: [
          readMilliseconds,
          'How long previous tokens stay valid, such as 1h; 0 invalidates them. Default: 24h.',
        ],
        leaked_since: [
          readTimestamp,
          'For a leaked token: invalidates it, and revokes the grants that it created, rotated or widened since this time, such as 2h.',
        ],
        dry_run: [readBoolean, 'Changes nothing, and lists the affected grants.'],
        keep_token: [readBoolean, 'Creates no token, and changes only the overlap.'],
        expires: [expiryReader(context), 'New lifetime or expiry date. Default: unchanged.'],
        ...SECRET,
      }),
      async handle(call) {
        const { body } = call;
        const fields = {
          ...body,
          leaked_since_ms:
            body.leaked_since &&
            Math.max(1, unixTimeOf(body.leaked_since, context.clock.unixNow())),
          no_overlap: body.overlap_ms === 0,
          ...expiryFields(body.expires),
        };
        return { ...(await invoke(call, fields)), headers: NO_STORE };
      },
    }),
  ChangeGrant: (invoke, context) =>
    bind({
      query: objectSchema({}),
      body: objectSchema(permissionFields(context)),
      handle: (call) => invoke(call, { ...call.body, ...expiryFields(call.body.expires) }),
    }),
};
