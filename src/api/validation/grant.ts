// Validation of grants: names, permissions, expiry and authentication method.
import { problemOf } from '../../shared/model/protocol/error-catalogue.ts';
import { parseAddressRange } from '../../shared/net/address/address-range.ts';
import { utcMinute } from '../../shared/model/access/grant-expiry.ts';
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import {
  adoptedTokenIn,
  hasToken,
  TOKEN_AS_NAME_ERROR,
} from '../../shared/model/access/token-text.ts';
import {
  isDnsRule,
  type ChangeGrant,
  type MakeGrant,
  type Credential,
  type Rule,
  type TokenChange,
} from '../../core/registry/index.ts';
import { parseRules } from '../../shared/input/access-rules.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { invalidCharacter } from '../../shared/model/values/invalid-character.ts';
import { digestOfToken } from '../auth/credentials.ts';
import type { ApiLimits } from '../listener/limits.ts';
import type { ChangeGrantInput, CreateGrantInput, InputOf } from './request-types.ts';
import { checkCount, checkSize, checkText, rejectToken } from '../../shared/model/values/text.ts';

const NAME_BYTES = 128;
const MAX_RULES = 64;
/** Limit on the total size of `allow`: three times that of MAX_RULES rules of maximum length. */
const MAX_ALLOW_BYTES = 32 * 1024;
const MAX_NETWORKS = 16;
const MAX_NETWORK_BYTES = 256;
/** 100 years. A later expiry is assumed to be a mistake. */
const MAX_LIFETIME_MS = 100 * 365 * 24 * 60 * 60 * 1000;

type ParsedGrant = Pick<MakeGrant, 'name' | 'rules' | 'expiresAtMs'>;

/** An undefined `credential` means a grant for a new token. */
export function parseGrant(
  input: CreateGrantInput,
  limits: ApiLimits,
  unixMs: number,
): ParsedGrant & { readonly credential: Credential | undefined } {
  const name = parseGrantName(input.name);
  checkIdempotency(input, limits);
  const rules = parseAllowed(input.allow);
  const expiresAtMs = parseExpiryMs(input, unixMs) ?? 0;
  const credential = parseCredential(input, name);
  checkDnsRules(rules, credential);
  return { name, rules, expiresAtMs, credential };
}

/** A DNS query carries no token or certificate. An undefined `credential` means a token grant. */
export function checkDnsRules(rules: readonly Rule[], credential: Credential | undefined): void {
  if (credential?.kind === 'network' || !rules.some(isDnsRule)) return;
  throw invalidArgument(
    'allow',
    'dns applies only to network grants: grant it to a network, or use read',
  );
}

const SECRET_BYTES = { min: 32, max: 128 };

/** Validates the fields that make token creation idempotent. */
export function checkIdempotency(
  { requestId, secret }: Pick<CreateGrantInput, 'requestId' | 'secret'>,
  limits: ApiLimits,
): void {
  checkText('request_id', requestId, limits.requestIdBytes);
  if (secret === '') return;
  checkSize('secret', secret, SECRET_BYTES.max);
  const bytes = Buffer.byteLength(secret);
  if (bytes < SECRET_BYTES.min) {
    const hint = 'generate one with openssl rand -hex 32';
    throw invalidArgument('secret', `has ${bytes} bytes, minimum 32: ${hint}`);
  }
  if (requestId === '') {
    throw invalidArgument('secret', 'requires a request_id, which identifies retries');
  }
}

export function parseGrantChange(
  input: ChangeGrantInput,
  limits: ApiLimits,
  unixMs: number,
): {
  readonly name: string;
  readonly rules: readonly Rule[] | undefined;
  readonly expiresAtMs: number | undefined;
} {
  const name = parseGrantName(input.name);
  checkText('request_id', input.requestId, limits.requestIdBytes);
  const expiresAtMs = parseExpiryMs(input, unixMs);
  if (input.allow.length === 0 && expiresAtMs === undefined) {
    throw invalidArgument('allow', 'is missing: set allow, expires_in_ms or both');
  }
  return {
    name,
    rules: input.allow.length === 0 ? undefined : parseAllowed(input.allow),
    expiresAtMs,
  };
}

const DEFAULT_OVERLAP_MS = 24 * 60 * 60 * 1000;
const MAX_OVERLAP_MS = 30 * DEFAULT_OVERLAP_MS;

export function parseRotation(
  input: InputOf<'RotateGrantRequest'>,
  limits: ApiLimits,
  unixMs: number,
): Pick<ChangeGrant, 'name' | 'expiresAtMs'> & Omit<TokenChange, 'digest'> {
  const name = parseGrantName(input.name);
  checkIdempotency(input, limits);
  const { leakedSinceMs } = input;
  if (leakedSinceMs > 0) {
    if (leakedSinceMs > unixMs)
      throw invalidArgument(
        'leaked_since_ms',
        'is in the future: use the earliest time of the leak',
      );
    if (input.keepToken || (input.overlapMs > 0 && !input.noOverlap))
      throw invalidArgument(
        'leaked_since_ms',
        'invalidates all tokens: remove keep_token and overlap_ms',
      );
    return { name, expiresAtMs: parseExpiryMs(input, unixMs), overlapMs: 0, leakedSinceMs };
  }
  const overlapMs = input.noOverlap ? 0 : input.overlapMs || DEFAULT_OVERLAP_MS;
  if (overlapMs > MAX_OVERLAP_MS) throw invalidArgument('overlap_ms', 'is more than 30 days');
  return { name, expiresAtMs: parseExpiryMs(input, unixMs), overlapMs };
}

export function parseGrantName(text: string): string {
  if (text === '') throw invalidArgument('name', 'is empty');
  if (hasToken(text)) throw invalidArgument('name', TOKEN_AS_NAME_ERROR);
  checkText('name', text, NAME_BYTES);
  const invalid = invalidCharacter(text, /[A-Za-z0-9._:@-]/);
  if (text.startsWith('-')) {
    throw invalidArgument('name', 'must not begin with a hyphen');
  }
  if (invalid === undefined) return text;
  const suggested = text.trim().replaceAll(/\s+/g, '-');
  const hint = /^[A-Za-z0-9._:@][A-Za-z0-9._:@-]*$/.test(suggested) ? `: use ${suggested}` : '';
  throw invalidArgument(
    'name',
    `has ${invalid}; a name may contain only letters, digits and . _ : @ -${hint}`,
  );
}

function parseAllowed(allow: readonly string[]): readonly Rule[] {
  const bytes = allow.reduce((sum, text) => sum + Buffer.byteLength(text) + 1, 0);
  checkCount('allow', bytes, 'bytes', MAX_ALLOW_BYTES);
  for (const rule of allow) rejectToken('allow', rule);
  try {
    const rules = parseRules('allow', allow);
    checkCount('allow', rules.length, 'rules', MAX_RULES);
    return rules;
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    throw invalidArgument('allow', problemOf(error));
  }
}

/** Returns the expiry as a Unix time, or undefined if none is set. */
function parseExpiryMs(
  { expiresInMs, expiresAtMs = 0 }: Pick<CreateGrantInput, 'expiresInMs' | 'expiresAtMs'>,
  unixMs: number,
): number | undefined {
  if (expiresAtMs === 0 && expiresInMs === 0) return undefined;
  const field = expiresAtMs === 0 ? 'expires_in_ms' : 'expires_at_ms';
  const expiryMs = expiresAtMs || Math.ceil(unixMs) + expiresInMs;
  if (expiryMs > Math.ceil(unixMs) + MAX_LIFETIME_MS) {
    throw invalidArgument(field, 'is more than 100 years');
  }
  if (expiryMs > unixMs) return expiryMs;
  throw invalidArgument(
    field,
    `is in the past according to this node's clock: ${utcMinute(expiryMs)} UTC`,
  );
}

/** Enum values of rollcall.v1.Grant.Proof. */
const TOKEN = 1;
const CERTIFICATE = 2;
const NETWORK = 3;
const ADOPTED_TOKEN = 4;
/** A certificate grant's name must match this, like every name read from a client certificate. */
const CERTIFICATE_NAME = /^[a-z0-9-]+$/;

function parseCredential(
  { proof, networks, adoptedSecret = '' }: CreateGrantInput,
  name: string,
): Credential | undefined {
  if (networks.length > 0 && proof !== NETWORK) {
    throw invalidArgument('networks', 'apply only to grants with proof NETWORK');
  }
  if (adoptedSecret !== '' && proof !== ADOPTED_TOKEN) {
    throw invalidArgument('adopted_secret', 'applies only to grants with proof ADOPTED_TOKEN');
  }
  switch (proof) {
    case ADOPTED_TOKEN:
      return adoptedCredential(adoptedSecret, name);
    case 0:
    case TOKEN:
      return undefined;
    case CERTIFICATE:
      if (CERTIFICATE_NAME.test(name)) return { kind: 'certificate' };
      throw invalidArgument('name', 'is not a valid certificate name: use only a-z, 0-9 and -');
    case NETWORK:
      return { kind: 'network', ranges: parseNetworks(networks) };
    default:
      throw invalidArgument('proof', `${proof} is not TOKEN, CERTIFICATE or NETWORK`);
  }
}

/** Errors do not repeat the secret. */
function adoptedCredential(secret: string, name: string): Credential {
  checkSize('adopted_secret', secret, SECRET_BYTES.max);
  const token = adoptedTokenIn(secret);
  if (token === undefined) {
    throw invalidArgument('adopted_secret', "is not a UUID: use the Consul token's SecretID");
  }
  if (name.toLowerCase().includes(token.toLowerCase())) {
    throw invalidArgument('name', 'contains the secret, and names are public: choose another name');
  }
  return { kind: 'token', digest: digestOfToken(token) };
}

const EVERY_NETWORK: readonly string[] = ['0.0.0.0/0', '::/0'];

function parseNetworks(networks: readonly string[]): readonly string[] {
  if (networks.length === 0)
    throw invalidArgument('networks', 'is empty: use a range such as 10.0.0.0/8, or any');
  checkCount('networks', networks.length, 'networks', MAX_NETWORKS);
  return networks.flatMap((text, position) => {
    checkText(`networks[${position}]`, text, MAX_NETWORK_BYTES);
    if (/^(?:any|all|\*)$/i.test(text.trim())) return EVERY_NETWORK;
    // Tolerates whitespace around the slash and brackets around an IPv6 address.
    const range = parseAddressRange(text.replaceAll(/[\s[\]]/g, ''));
    if (range !== undefined) return `${range.address}/${range.bits}`;
    const problem = `"${text}" is not an address range: use a range such as 10.0.0.0/8, or any`;
    throw invalidArgument(`networks[${position}]`, problem);
  });
}
