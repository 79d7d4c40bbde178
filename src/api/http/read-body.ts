// Parses request bodies into raw values. The media type in Content-Type is ignored, because curl -d
// labels JSON as a form.
import type { IncomingMessage } from 'node:http';
import { messageOf } from '../../shared/lib/errors.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { decodeText } from '../../shared/input/decode-text.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { MAX_VALUE_CHARACTERS, parseJsonList } from '../../shared/input/json-list.ts';
import { protoName } from '../../shared/input/named-fields.ts';
import {
  parseRawJson,
  parseWithJsonMetadata,
  type RawValue,
} from '../../shared/input/raw-value.ts';
import { HttpError } from './status.ts';

const PLAIN_REGISTRATION = /^\/+(?:registry\/+)?register\b/;
const FORM_PATTERN = /^\s*[\w.[\]%-]+=/;
/** Far more fields than an instance has, and few enough to parse without time slicing. */
const MAX_FORM_FIELDS = 1000;
/** JSON up to this length is parsed without time slicing. */
const MAX_UNSLICED_CHARACTERS = 64 * 1024;

/**
 * Returns undefined for a missing or blank body. `maxElements` limits the length of a JSON list.
 * Throws InputError, or HttpError for a compressed body.
 */
export function* readBody(
  bytes: Buffer | undefined,
  request: IncomingMessage,
  maxElements: number,
): Steps<RawValue | undefined> {
  if (bytes === undefined || bytes.length === 0) return undefined;
  const { 'content-encoding': encoding = 'identity' } = request.headers;
  if (encoding.toLowerCase() !== 'identity') {
    throw new HttpError(
      415,
      'invalid_argument',
      'content-encoding: is not supported: send the body uncompressed',
    );
  }
  const text = decodeBody(bytes, request);
  if (text.trim() === '') return undefined;
  if (FORM_PATTERN.test(text)) return parseForm(text.trim());
  if (/^\s*--/.test(text)) {
    throw new InputError('', 'multipart forms are not supported: send JSON, as in {"a": "b"}');
  }
  if (/^\s*'/.test(text)) {
    throw new InputError(
      '',
      'begins with \', which the shell did not strip: use "{\\"a\\": \\"b\\"}"',
    );
  }
  const parse = PLAIN_REGISTRATION.test(request.url ?? '') ? parseWithJsonMetadata : parseRawJson;
  try {
    if (text.length <= MAX_UNSLICED_CHARACTERS) return parse(text);
    return yield* parseJsonList(text, maxElements, parse);
  } catch (cause) {
    throw toInputError(cause);
  }
}

/**
 * Decodes a body that is not Unicode with the charset from Content-Type. Never guesses a charset.
 */
function decodeBody(bytes: Buffer, request: IncomingMessage): string {
  try {
    return decodeText(bytes);
  } catch (cause) {
    const [type = ''] = request.headersDistinct['content-type'] ?? [];
    const [, charset] = /;\s*charset\s*=\s*"?([\w.:-]+)/i.exec(type) ?? [];
    const problem = messageOf(cause);
    if (charset === undefined || /^utf-?8/i.test(charset)) {
      throw new InputError('', `${problem}, or set its charset in Content-Type`);
    }
    return decodeAs(charset, bytes);
  }
}

function decodeAs(charset: string, bytes: Buffer): string {
  try {
    return new TextDecoder(charset, { fatal: true }).decode(bytes);
  } catch (cause) {
    throw toInputError(cause);
  }
}

const toInputError = (cause: unknown): InputError =>
  cause instanceof InputError ? cause : new InputError('', messageOf(cause));

/**
 * Parses a form such as service_name=payment&port=8080&tags=a&tags=b&metadata.team=checkout. A name
 * part after a dot or in brackets is a map key.
 */
function parseForm(text: string): RawValue {
  if (text.length > MAX_VALUE_CHARACTERS) {
    const problem = `is form data with ${text.length} characters, limit ${MAX_VALUE_CHARACTERS}`;
    throw new InputError('', `${problem}: send a batch as JSON`);
  }
  const pairs = new URLSearchParams(text);
  if (pairs.size > MAX_FORM_FIELDS) {
    throw new InputError('', `is form data with ${pairs.size} fields, limit ${MAX_FORM_FIELDS}`);
  }
  const fields = new Map<string, RawValue>();
  const mappings = new Map<string, Map<string, RawValue>>();
  const hasReplacement = text.includes('\ufffd');
  for (const [key, value] of pairs) {
    if (!hasReplacement && value.includes('\ufffd')) {
      throw new InputError(key, 'is not valid UTF-8 after percent-decoding');
    }
    const [, name = key, inner] = /^(\w+)(?:\.|(?=\[))\[?(.+?)\]?$/.exec(key) ?? [];
    if (inner === undefined) add(fields, key, value);
    else {
      const mapping = mappings.get(name) ?? new Map<string, RawValue>();
      add(mapping, inner, value);
      mappings.set(name, mapping);
    }
  }
  for (const [name, mapping] of mappings) fields.set(name, Object.fromEntries(mapping));
  return Object.fromEntries(fields);
}

/**
 * Repeated keys become a list. A form cannot express a one-element list, so `tags` is always a
 * list.
 */
function add(fields: Map<string, RawValue>, key: string, value: string): void {
  const previous = fields.get(key);
  if (Array.isArray(previous)) previous.push(value);
  else if (typeof previous === 'string') fields.set(key, [previous, value]);
  else fields.set(key, protoName(key) === 'tags' ? [value] : value);
}
