// The handler that replaces the token of a grant, routinely or after a leak.
import { derivedGrants, fingerprintOf, usesPreviousToken } from '../../core/registry/index.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { AccessError } from '../auth/access-error.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { digestOfToken } from '../auth/credentials.ts';
import { authorizeRead, resolvePrincipal } from '../auth/principal.ts';
import { parseRotation } from '../validation/grant.ts';
import type { InputOf } from '../validation/request-types.ts';
import { staleRead } from '../validation/request.ts';
import { mayManage } from './grant-impact.ts';
import {
  changeAt,
  type GrantResponse,
  hasOtherToken,
  newToken,
  rawExpiry,
  requireAdminHost,
  responseOf,
  submitGrant,
} from './grants.ts';

export async function rotateGrant(
  context: CallContext,
  input: InputOf<'RotateGrantRequest'>,
  caller: Caller,
): Promise<GrantResponse> {
  const { name, expiresAtMs, ...change } = parseRotation(
    input,
    context.limits,
    context.clock.unixNow(),
  );
  requireAdminHost(context, caller);
  if (input.dryRun) return preview(context, name, change.leakedSinceMs, caller);
  const { overlapMs } = change;
  const { requestId, secret, keepToken } = input;
  if (keepToken && overlapMs === 0) await preventLockout(context, name, caller);
  const token = keepToken ? '' : newToken(context, name, input);
  const digest = keepToken ? '' : digestOfToken(token);
  const fields = { kind: 'changeGrant', name, rules: undefined } as const;
  // HTTP computes a relative time for each attempt, so only its presence is compared.
  const leak = change.leakedSinceMs === undefined ? {} : { leakedSinceMs: 1 };
  const stable = { digest: secret === '' && !keepToken ? 'random' : digest, overlapMs, ...leak };
  const fingerprint = fingerprintOf({ ...fields, expiresAtMs: rawExpiry(input), token: stable });
  const command = { ...fields, expiresAtMs, token: { digest, ...change } };
  const granted = await submitGrant(context, command, { requestId, fingerprint }, caller);
  if (keepToken || !hasOtherToken(granted, digest)) {
    const revoked = changeAt(context, granted.revision)?.revoked ?? [];
    return { ...responseOf(granted, token), revoked, derived: derivedFrom(context, name) };
  }
  throw new RegistryError(
    'alreadyExists',
    `name: the grant has the token of an earlier attempt or of another rotation: if that token is lost, rotate ${name} again`,
    { field: 'name' },
  );
}

/** A client that ends the overlap of its own token may have lost the new one. */
async function preventLockout(context: CallContext, name: string, caller: Caller): Promise<void> {
  const { grant } = await resolvePrincipal(context, caller);
  if (grant?.name !== name || !usesPreviousToken(grant)) return;
  throw new RegistryError(
    'failedPrecondition',
    `overlap: would invalidate the token of this request: use the new token of ${name}, or rotate again if it is lost`,
  );
}

function derivedFrom({ node }: CallContext, name: string, sinceMs = 0): readonly string[] {
  const { grants } = node.registry;
  const grant = grants.byName(name);
  return grant === undefined ? [] : derivedGrants(grants.all(), grant, sinceMs);
}

async function preview(
  context: CallContext,
  name: string,
  leakedSinceMs: number | undefined,
  caller: Caller,
): Promise<GrantResponse> {
  const read = { ...staleRead(), consistency: 'linearizable', ...caller.shortWaitOptions } as const;
  await authorizeRead(context, read, caller);
  if (!(await mayManage(context, name, caller)))
    throw new AccessError(
      'permission_denied',
      `rotating ${name} requires operate:*, or the token of its issuer`,
    );
  const { revision, grants } = context.node.registry;
  const grant = grants.byName(name);
  if (grant === undefined) throw new RegistryError('notFound', 'no such grant');
  const revoked = new Set(derivedFrom(context, name, leakedSinceMs ?? Infinity));
  const derived = derivedFrom(context, name).filter((one) => !revoked.has(one));
  return { ...responseOf({ revision, grant }, ''), revoked: [...revoked], derived };
}
