// Removes secrets from text that an operator may share, such as a debug archive or a CI log.
import { maskTokens } from './token-text.ts';

/** Also replaces the credentials of a check in responses. A registration with it is rejected. */
export const REDACTED = '[redacted]';

/** Masks access tokens, private keys, and the credentials and query strings of URLs. */
export const redactSecrets = (text: string): string =>
  maskTokens(text)
    .replaceAll(/-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----[^"]*/g, REDACTED)
    .replaceAll(/(?<=:\/\/)[^\s/"]*(?=@)/g, REDACTED)
    .replaceAll(/(:\/\/[^\s?"]*\?)[^\s"\\]+/g, `$1${REDACTED}`);

/** The path of an HTTP check without the content of its query string. */
export function redactPath(path: string): string {
  const query = path.indexOf('?') + 1;
  return query === 0 || query === path.length ? path : path.slice(0, query) + REDACTED;
}
