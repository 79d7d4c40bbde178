// Validation of names, hosts and free text. Lengths are in UTF-8 bytes. Error messages name the
// field and the limit. They echo client input only as one printable ASCII character, a suggested
// valid name or a sanitized map key.
import { parseCopyId } from '../routing/copy-id.ts';
import { DEFAULT_NAMESPACE, MAX_LABEL_BYTES, suggestLabel } from './label.ts';
import { RegistryError, invalidArgument } from '../protocol/registry-error.ts';
import { hasToken } from '../access/token-text.ts';
import { hostProblem } from './host.ts';
import { invalidCharacter } from './invalid-character.ts';

const LABEL = /^[a-z0-9](?:[a-z0-9-]*[a-z0-9])?$/;
const INSTANCE_ID = /^[A-Za-z0-9._:-]+$/;

/** Matches every namespace in selectors and lists. */
export const ALL_NAMESPACES = '*';

/** Length in UTF-8 bytes. Fast for typical short ASCII strings. */
const utf8Length = (text: string): number => Buffer.byteLength(text);

/** A UTF-16 code unit takes at most three bytes, so short strings need no byte count. */
const exceeds = (text: string, limit: number): boolean =>
  text.length * 3 > limit && utf8Length(text) > limit;

/** Rejects text that contains an access token, which would be stored and shown to other clients. */
export function rejectToken(field: string, text: string): void {
  if (!hasToken(text)) return;
  throw invalidArgument(
    field,
    'contains an access token: send it only in the authorization header',
  );
}

const MAX_QUOTED_LENGTH = 40;

/** A map key for an error message: shortened, in printable ASCII, and never a token. */
export function quoted(key: string): string {
  if (hasToken(key)) return '"…"';
  const start = key.slice(0, MAX_QUOTED_LENGTH).replaceAll(/[^ -~]/g, '?');
  return `"${start}${key.length > MAX_QUOTED_LENGTH ? '…' : ''}"`;
}

/** Rejects text of more than `limit` bytes, and text with an access token. Empty text is fine. */
export function checkText(field: string, text: string, limit: number): void {
  checkSize(field, text, limit);
  rejectToken(field, text);
}

/** Rejects text of more than `limit` bytes. Unlike `checkText`, it allows access tokens. */
export function checkSize(field: string, text: string, limit: number): void {
  if (exceeds(text, limit)) checkCount(field, utf8Length(text), 'bytes', limit);
}

/** Rejects empty text and text of more than `limit` bytes. */
function checkRequiredText(field: string, text: string, limit: number): void {
  if (text === '') throw invalidArgument(field, 'is empty');
  checkText(field, text, limit);
}

export const isLabel = (text: string, limit: number): boolean =>
  text.length <= limit && LABEL.test(text);

/** Requires a lower-case RFC 1123 label of at most `limit` bytes. */
export function checkLabel(field: string, text: string, limit: number): void {
  if (isLabel(text, limit)) return;
  checkText(field, text, limit);
  throw labelProblem(field, text);
}

function labelProblem(field: string, text: string): RegistryError {
  if (text === '') return invalidArgument(field, 'is empty');
  const invalid = invalidCharacter(text, /[a-z0-9-]/) ?? 'a leading or trailing hyphen';
  const suggested = suggestLabel(text);
  const hint = suggested === undefined ? '' : `: use ${suggested}`;
  return invalidArgument(
    field,
    `has ${invalid}; a DNS label may contain only lower-case letters, digits and inner hyphens${hint}`,
  );
}

/** Maps '' to "default". Rejects a namespace that is not a DNS label. */
export function parseNamespace(field: string, text: string, limit: number): string {
  if (text === '') return DEFAULT_NAMESPACE;
  checkLabel(field, text, limit);
  return text;
}

export const isInstanceId = (text: string, limit: number): boolean =>
  text.length <= limit &&
  INSTANCE_ID.test(text) &&
  text !== '.' &&
  text !== '..' &&
  !hasToken(text);

/**
 * If `text` is a valid id of a copy (`ID@SERVICE`, made by a service definition), returns the id of
 * the original instance.
 */
function originalOf(text: string, limit: number): string | undefined {
  const copy = parseCopyId(text);
  const isValid =
    copy && isInstanceId(copy.originalId, limit) && isLabel(copy.serviceName, MAX_LABEL_BYTES);
  return isValid === true ? copy?.originalId : undefined;
}

/** Like `checkInstanceId`, but also accepts the id of a copy. */
export function checkInstanceOrCopyId(field: string, text: string, limit: number): void {
  if (originalOf(text, limit) === undefined) checkInstanceId(field, text, limit);
}

export function checkInstanceId(field: string, text: string, limit: number): void {
  if (isInstanceId(text, limit)) return;
  const originalId = originalOf(text, limit);
  if (originalId !== undefined) {
    const problem = `has @, which marks a read-only copy made by a service definition: write to its original, ${originalId}`;
    throw invalidArgument(field, problem);
  }
  checkRequiredText(field, text, limit);
  const invalid = invalidCharacter(text, /[A-Za-z0-9._:-]/);
  const problem = invalid === undefined ? 'is only dots' : `has ${invalid}`;
  throw invalidArgument(field, `${problem}; an id may contain only letters, digits and . _ : -`);
}

/**
 * Requires an IP literal, or a host name of lower-case labels whose last label is not all digits.
 */
export function checkHost(field: string, host: string, limit: number): void {
  if (host === '') throw invalidArgument(field, 'is empty');
  checkText(field, host, limit);
  const problem = hostProblem(host);
  if (problem !== undefined) throw invalidArgument(field, problem);
}

export const MAX_PORT = 65_535;

export function checkPort(field: string, port: number): void {
  if (port === 0) throw invalidArgument(field, 'is 0 or missing; a port is 1 to 65535');
  if (port > MAX_PORT) throw invalidArgument(field, `is ${port}`, MAX_PORT);
}

/** Rejects a count above `limit`, with a message such as `65 pairs, limit 64`. */
export function checkCount(field: string, count: number, noun: string, limit: number): void {
  if (count <= limit) return;
  const message = `${field}: ${count} ${noun}, limit ${limit}`;
  throw new RegistryError('invalidArgument', message, { field, tooMany: noun });
}

/** Rejects too many pairs, empty keys, and keys or values that are too long. */
export function checkPairs(
  field: string,
  pairs: ReadonlyMap<string, string>,
  limits: { readonly count: number; readonly keyBytes: number; readonly valueBytes: number },
): void {
  checkCount(field, pairs.size, 'pairs', limits.count);
  for (const [key, value] of pairs) {
    if (key === '') throw invalidArgument(field, 'has an empty key');
    if (exceeds(key, limits.keyBytes)) {
      throw invalidArgument(field, `has a key of ${utf8Length(key)} bytes`, limits.keyBytes);
    }
    rejectToken(field, key);
    if (exceeds(value, limits.valueBytes)) {
      throw invalidArgument(field, `has a value of ${utf8Length(value)} bytes`, limits.valueBytes);
    }
  }
}

/**
 * Deduplicates tags, keeping first occurrences. Rejects empty tags, overlong tags and too many
 * tags.
 */
export function parseTags(
  field: string,
  tags: readonly string[],
  limits: { readonly count: number; readonly bytes: number },
): readonly string[] {
  checkTags(field, tags, limits.bytes);
  const distinct = tags.length > 1 ? [...new Set(tags)] : tags;
  checkCount(field, distinct.length, 'tags', limits.count);
  return distinct;
}

export function checkTags(field: string, tags: readonly string[], maxBytes: number): void {
  for (const [position, tag] of tags.entries()) {
    if (tag === '' || tag.length * 3 > maxBytes || hasToken(tag)) {
      checkRequiredText(`${field}[${position}]`, tag, maxBytes);
    }
  }
}
