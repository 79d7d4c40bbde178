// Authentication and authorization errors. They are not RegistryErrors, because the request failed
// the access check and had no effect on the registry.

import type { ApplyResult } from '../../registry/index.ts';

/** `unauthenticated`: the client's identity is unknown. */
export type AccessStatus = 'unauthenticated' | 'permission_denied';

export class AccessError extends Error {
  override readonly name = 'AccessError';
  readonly status: AccessStatus;

  constructor(status: AccessStatus, message: string) {
    super(message);
    this.status = status;
  }
}

type Denial = Extract<ApplyResult, { readonly kind: 'unknownCaller' | 'denied' }>;

/** Converts an access denial by the state machine to an AccessError. */
export function accessDenied(result: Denial, { name }: { readonly name: string }): AccessError {
  if (result.kind === 'denied') {
    const { permission, resource } = result;
    return new AccessError(
      'permission_denied',
      `${name} has no permission to ${permission} ${resource}`,
    );
  }
  const subject = name === '' ? 'a call without a token' : name;
  return new AccessError('unauthenticated', `${subject} no longer has a grant`);
}
