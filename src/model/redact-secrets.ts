// Removes secrets from text that an operator may share, such as a debug archive or a CI log.
import { maskTokens } from './token-text.ts';

export const REDACTED = '[redacted]';

/** Masks access tokens, private keys, and the credentials and query strings of URLs. */
export const redactSecrets = (text: string): string =>
  maskTokens(text)
    .replaceAll(/-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----[^"]*/g, REDACTED)
    .replaceAll(/(?<=:\/\/)[^\s/"]*(?=@)/g, REDACTED)
    .replaceAll(/(:\/\/[^\s?"]*\?)[^\s"\\]+/g, `$1${REDACTED}`);
