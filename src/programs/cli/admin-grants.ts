// Warnings about the grants that have `operate:*`, which amounts to full access.
import { allGrants, ClientError, type RegistryClient } from '../../client/index.ts';
import { printable } from '../../shared/text/printable.ts';
import type { Grant__Output } from '../../shared/schema/gen/rollcall/v1/Grant.ts';
import { bestEffort } from './best-effort.ts';
import type { CliContext } from './context.ts';

/** Nodes send rules in canonical form. Parsing them would fail on a later version's permissions. */
const ADMIN_RULE = /(?:^|,)(?:all|operate)(?:,[^:]*)?:\*$/;

const adminsOf = (grants: readonly Grant__Output[], nowMs: number): readonly Grant__Output[] =>
  grants.filter(
    ({ allow, expires_at_ms: expiry }) =>
      allow.some((rule) => ADMIN_RULE.test(rule)) && (expiry === '0' || Number(expiry) > nowMs),
  );

/** Empty if the call fails. */
export async function visibleGrants(client: RegistryClient): Promise<readonly Grant__Output[]> {
  return (await bestEffort(() => allGrants(client)))?.grants ?? [];
}

/**
 * Like `visibleGrants`, but throws if the registry is unavailable, because the write that follows
 * would only wait as long again.
 */
export async function grantsBeforeWrite(client: RegistryClient): Promise<readonly Grant__Output[]> {
  try {
    return (await allGrants(client)).grants;
  } catch (cause) {
    if (!(cause instanceof ClientError)) throw cause;
    const { message, status, unreachable } = cause;
    if (status !== 'UNAVAILABLE' && status !== 'DEADLINE_EXCEEDED') return [];
    throw new ClientError(message, { fate: 'retry', status, unreachable, cause });
  }
}

export function warnOfAnonymousAdmins(grants: readonly Grant__Output[], context: CliContext): void {
  for (const { name, proof, networks } of adminsOf(grants, context.runtime.unixNow())) {
    if (proof !== 'NETWORK') continue;
    const risk = `the grant ${name} gives operate:* to anonymous clients (${networks.join(', ')}), so they can create tokens and remove members`;
    context.warn(
      printable(`${risk}: revoke it, or narrow it with ${context.command} token change`),
    );
  }
}

/** For the recovery from a lost admin token, which may belong to one of these grants. */
export function warnOfOtherAdmins(names: readonly string[], context: CliContext): void {
  if (names.length === 0) return;
  const remedy = `if the lost token is one of them, run ${context.command} token revoke NAME`;
  context.warn(printable(`other grants still have full access: ${names.join(', ')}; ${remedy}`));
}

/** A revocation cascades only to issued grants, and those of an administrator are not issued. */
export function warnOfCreatedGrants(
  before: readonly Grant__Output[],
  revoked: readonly string[],
  context: CliContext,
): void {
  for (const name of revoked) {
    const kept = before.filter(
      (one) => one.created_by === name && one.issuer === '' && !revoked.includes(one.name),
    );
    if (kept.length === 0) continue;
    const remedy = `if its token has leaked, create ${name} again with all:*, and run ${context.command} token rotate ${name} --leaked-since TIME`;
    context.warn(
      printable(
        `these grants from ${name} stay valid: ${kept.map((one) => one.name).join(', ')}; ${remedy}`,
      ),
    );
  }
}

/** Explains how to recover if no remaining grant can create tokens. */
export function warnIfNoAdminLeft(
  before: readonly Grant__Output[],
  revoked: readonly string[],
  context: CliContext,
): void {
  const admins = adminsOf(before, context.runtime.unixNow());
  if (admins.length === 0 || admins.some(({ name }) => !revoked.includes(name))) return;
  context.warn(
    `no remaining grant can create tokens: run ${context.command} token bootstrap --data-dir DIR on a node's host to create a new admin token`,
  );
}
