// Authentication and authorization errors. They are not RegistryErrors, because the request failed
// the access check and had no effect on the registry.

import type { ErrorDetails } from '../../shared/model/protocol/error-catalogue.ts';
import type { ApplyResult } from '../../core/registry/index.ts';

/** `unauthenticated`: the client's identity is unknown. */
export type AccessStatus = 'unauthenticated' | 'permission_denied';

export class AccessError extends Error {
  override readonly name = 'AccessError';
  readonly status: AccessStatus;
  readonly details: ErrorDetails;

  constructor(status: AccessStatus, message: string, details: ErrorDetails = {}) {
    super(message);
    this.status = status;
    this.details = details;
  }
}

export function missingPermission(name: string, permission: string, resource: string): AccessError {
  const details = { condition: 'missing_permission', permission, resource } as const;
  const message = `${name} has no permission to ${permission} ${resource}`;
  return new AccessError('permission_denied', message, details);
}

type Denial = Extract<ApplyResult, { readonly kind: 'unknownCaller' | 'denied' }>;

/** Converts an access denial by the state machine to an AccessError. */
export function accessDenied(result: Denial, { name }: { readonly name: string }): AccessError {
  if (result.kind === 'denied') return missingPermission(name, result.permission, result.resource);
  const subject = name === '' ? 'a call without a token' : name;
  return new AccessError('unauthenticated', `${subject} no longer has a grant`);
}
