// Warns before the client's grant expires, after which all its calls would be rejected.
import {
  expiresSoon,
  expiryText,
  warnAtMs,
  type Validity,
} from '../../shared/model/access/grant-expiry.ts';
import type { Grant__Output } from '../../shared/schema/gen/rollcall/v1/Grant.ts';
import { ClientError } from './errors/client-error.ts';
import { ownGrant } from './calls/grants.ts';
import type { RegistryClient } from './registry-client.ts';

export interface GrantExpiry {
  /** The name of the grant. */
  readonly name: string;
  /** When the grant expires, as Unix time in milliseconds. */
  readonly endsAtMs: number;
  /** The warning, as one sentence without a full stop. */
  readonly sentence: string;
}

/** Check at least daily: a rotated token has a different expiry. */
const MAX_CHECK_INTERVAL_MS = 86_400_000;
const MIN_CHECK_INTERVAL_MS = 60_000;
/** The delay after a failed check. */
const RETRY_MS = 3_600_000;
/** Short, because a CLI command waits for the check before it exits. */
const TIMEOUT_MS = 1000;

const validityOf = ({
  created_at_ms: created,
  expires_at_ms: expires,
}: Grant__Output): Validity => ({
  createdAtMs: Number(created),
  expiresAtMs: Number(expires),
});

/** The grants that expire soon, earliest first. */
export function expiringSoon(
  grants: readonly Grant__Output[],
  nowMs: number,
): readonly GrantExpiry[] {
  return grants
    .filter((grant) => grant.previous_token || expiresSoon(validityOf(grant), nowMs))
    .map((grant) => {
      const { name, proof: credential } = grant;
      const validity = validityOf(grant);
      const subject = credential === 'TOKEN' ? 'the token' : 'the grant';
      const remedy = grant.previous_token
        ? 'it was rotated, so deploy the new token'
        : `extend it with rollcall token change ${name} --expires 90d`;
      const sentence = `${subject} ${name} ${expiryText(validity, nowMs)}: ${remedy}`;
      return { name, endsAtMs: validity.expiresAtMs, sentence };
    })
    .toSorted((one, other) => one.endsAtMs - other.endsAtMs);
}

/**
 * Calls `notify` once per expiry time of the client's grant, until the client is closed. Resolves
 * after the first check.
 * @internal
 */
export function watchGrantExpiry(
  client: RegistryClient,
  notify: (expiry: GrantExpiry) => void,
): Promise<void> {
  const { runtime, closed } = client;
  let notifiedKey = '';
  /** Returns the delay until the next check. */
  const check = async (): Promise<number> => {
    const own = await ownGrants(client);
    if (own === undefined) return RETRY_MS;
    const nowMs = runtime.unixNow();
    const [expiry] = expiringSoon(own, nowMs);
    const key = expiry === undefined ? '' : `${expiry.name} ${expiry.endsAtMs}`;
    if (expiry !== undefined && key !== notifiedKey && !closed.aborted) notify(expiry);
    notifiedKey = key;
    const next = Math.min(...own.map((grant) => warnAtMs(validityOf(grant))));
    return next > nowMs ? next - nowMs : MAX_CHECK_INTERVAL_MS;
  };
  const poll = async (delayMs: number): Promise<void> => {
    let nextCheckInMs = delayMs;
    while (!closed.aborted) {
      const waitMs = Math.max(
        MIN_CHECK_INTERVAL_MS,
        Math.min(MAX_CHECK_INTERVAL_MS, nextCheckInMs),
      );
      await runtime.sleep(waitMs, closed);
      if (!closed.aborted) nextCheckInMs = await check();
    }
  };
  const first = check();
  void first.then(poll);
  return first.then(() => undefined);
}

/**
 * Returns the client's grant as a list, which is empty if access control is off. Returns undefined
 * if the call fails; the client's other calls will report the cause.
 */
async function ownGrants(client: RegistryClient): Promise<readonly Grant__Output[] | undefined> {
  try {
    const own = await ownGrant(client, { signal: client.closed, timeoutMs: TIMEOUT_MS });
    return own === undefined ? [] : [own];
  } catch (error) {
    // A client that was closed meanwhile has no channels to retry on.
    if (error instanceof ClientError || client.closed.aborted) return undefined;
    throw error;
  }
}
