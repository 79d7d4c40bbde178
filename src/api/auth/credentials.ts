// Access tokens and the `authorization` header. The header is parsed lazily and cached, because
// streams are re-authorized on every grant change.
import { createHmac, hash } from 'node:crypto';
import { adoptedTokenIn, tokensIn } from '../../shared/model/access/token-text.ts';

export type PresentedToken =
  | { readonly kind: 'none' }
  /** The header is not a well-formed token. */
  | { readonly kind: 'malformed'; readonly problem: string }
  | { readonly kind: 'token'; readonly digest: string };

/** Makes a leaked token recognizable. */
export const TOKEN_PREFIX = 'rct_';
export const TOKEN_BYTES = 32;

export const formatToken = (secret: Uint8Array): string =>
  TOKEN_PREFIX + Buffer.from(secret).toString('base64url');

/**
 * Derives a token from the client's secret, so that a retry of a grant creation gets the same token
 * and a different request gets a different one.
 */
export const deriveToken = (secret: string, name: string, requestId: string): string =>
  formatToken(
    createHmac('sha256', secret)
      .update(JSON.stringify([name, requestId]))
      .digest(),
  );

export const digestOfToken = (token: string): string => hash('sha256', token);

export class Credentials {
  readonly #authorization: () => string;
  #token: PresentedToken | undefined;

  /** `authorization` returns '' if the header is absent. */
  constructor(authorization: () => string) {
    this.#authorization = authorization;
  }

  get token(): PresentedToken {
    this.#token ??= readToken(this.#authorization());
    return this.#token;
  }
}

/**
 * The Bearer scheme is optional and case-insensitive. Characters around a complete token, such as
 * quotes or a byte order mark from a file, are ignored.
 */
function readToken(authorization: string): PresentedToken {
  const text = authorization.trim();
  if (text === '') return { kind: 'none' };
  const complete = tokensIn(text)[0] ?? adoptedTokenIn(text);
  if (complete !== undefined) return { kind: 'token', digest: digestOfToken(complete) };
  const [, scheme = 'bearer', token = ''] = /^(?:(\S+)\s+)?(\S+)$/.exec(text) ?? [];
  if (scheme.toLowerCase() !== 'bearer' || !token.startsWith(TOKEN_PREFIX)) {
    const problem = `is not a Rollcall token: use Bearer ${TOKEN_PREFIX}…`;
    return { kind: 'malformed', problem };
  }
  const problem = `is not a complete token: expected ${TOKEN_PREFIX} followed by 43 characters`;
  return { kind: 'malformed', problem };
}
