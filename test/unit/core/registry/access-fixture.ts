// Fixture: a registry with access control enabled, for authorization tests.
import { expect } from 'vitest';
import type { Revision } from '../../../../src/shared/lib/ids.ts';
import type { ApplyResult, CommandBody, MakeGrant } from '../../../../src/core/registry/index.ts';
import { parseRules } from '../../../../src/shared/input/access-rules.ts';
import { type HeaderFields, register, type Session, sessionOf } from './fixtures.ts';

export const LEVEL = 6;

export function makeGrant(name: string, allow: string, more: Partial<MakeGrant> = {}): MakeGrant {
  const rules = parseRules('allow', [allow]);
  const credential = { kind: 'token', digest: `digest of ${name}` } as const;
  const rest = { expiresAtMs: 0, requestId: '', purpose: 'create' } as const;
  return { kind: 'makeGrant', name, credential, rules, ...rest, ...more };
}
export const bootstrapGrant = makeGrant('bootstrap', 'all:*', { purpose: 'bootstrap' });

export interface AccessFixture extends Session {
  readonly as: (name: string) => HeaderFields;
  readonly send: (name: string, body: CommandBody, header?: HeaderFields) => ApplyResult;
}

export const grantOf = (grant: Revision | undefined): HeaderFields =>
  grant === undefined ? {} : { grant };

/** Enables access control and creates these grants. */
export function fixtureOf(
  grants: Readonly<Record<string, string>>,
  session = sessionOf({}, undefined, LEVEL),
): AccessFixture {
  session.apply(bootstrapGrant);
  const { registry } = session;
  const as = (name: string): HeaderFields => ({
    actor: name,
    ...grantOf(registry.grants.byName(name)?.number),
  });
  for (const [name, allow] of Object.entries(grants)) {
    expect(session.apply(makeGrant(name, allow), as('bootstrap')).result.kind).toBe('granted');
  }
  const send = (name: string, body: CommandBody, header: HeaderFields = {}): ApplyResult =>
    session.apply(body, { ...as(name), ...header }).result;
  return { ...session, as, send };
}

export const at = (
  instanceId: string,
  serviceName: string,
  namespace = 'default',
  port = 1,
): CommandBody => register({ instanceId, serviceName, namespace, port });
