// Header fields: lookup, and the removal of hop-by-hop fields (RFC 9110, section 7.6.1).
// All other fields keep their bytes, their case and their order.

/**
 * Fields that are never forwarded. Transfer-Encoding is not listed: a body is forwarded in the
 * coding in which it arrived. Not a Set, which would have to hash the name of every field.
 */
const HOP_BY_HOP: readonly string[] = [
  'connection',
  'http2-settings',
  'keep-alive',
  'proxy-connection',
  'te',
  'upgrade',
];
/** Fields that are forwarded even if Connection names them. */
const END_TO_END = new Set(['content-length', 'cookie', 'host', 'transfer-encoding']);
/** Fields that would change the framing or meaning of a message (RFC 9110, section 6.5.1). */
const FORBIDDEN_TRAILERS = new Set([
  'authorization',
  'content-encoding',
  'content-length',
  'content-range',
  'content-type',
  'host',
  'proxy-authenticate',
  'proxy-authorization',
  'set-cookie',
  'trailer',
  'transfer-encoding',
]);

const TOKEN = /^[!#$%&'*+.^`|~\w-]+$/;
const UNSAFE = /[\0\r\n]/;
const NONE: ReadonlySet<string> = new Set();

export const isToken = (text: string): boolean => TOKEN.test(text);

/** Replaces CR, LF and NUL with spaces (RFC 9110, section 5.5). */
export const safeText = (text: string): string =>
  UNSAFE.test(text) ? text.replaceAll(/[\0\r\n]/g, ' ') : text;

const isBlank = (code: number): boolean => code === 0x20 || code === 0x09;

/** Removes surrounding spaces and tabs. `trim` would also remove the byte 0xA0 of UTF-8 text. */
export function trimBlanks(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isBlank(text.charCodeAt(start))) start += 1;
  while (start < end && isBlank(text.charCodeAt(end - 1))) end -= 1;
  return text.slice(start, end);
}

/** The lower-case members of a comma-separated list. */
const listMembers = (value: string): ReadonlySet<string> =>
  new Set(value.toLowerCase().split(/[ \t,]+/));

export class Fields {
  #raw: readonly string[];
  /** The lower-case name of each field. */
  #names: string[] = [];

  /** `raw` has alternating names and values. */
  constructor(raw: readonly string[]) {
    this.#raw = raw;
    for (let at = 0; at < raw.length; at += 2) this.#names.push((raw[at] ?? '').toLowerCase());
  }

  get hasValidNames(): boolean {
    return this.#names.every(isToken);
  }

  has(name: string): boolean {
    return this.#names.includes(name);
  }

  isRepeated(name: string): boolean {
    return this.#names.includes(name, this.#names.indexOf(name) + 1);
  }

  /** The values of all fields with this lower-case name, joined. */
  get(name: string, separator = ', '): string | undefined {
    let joined: string | undefined;
    for (let at = this.#names.indexOf(name); at >= 0; at = this.#names.indexOf(name, at + 1)) {
      const value = safeText(this.#raw[2 * at + 1] ?? '');
      joined = joined === undefined ? value : joined + separator + value;
    }
    return joined;
  }

  /** Gives the first field with this name the value, if any, and removes the others. */
  replace(name: string, value: string | undefined): void {
    const names = this.#names;
    const first = value === undefined ? -1 : names.indexOf(name);
    const isKept = (at: number): boolean => at === first || names[at] !== name;
    const raw = value === undefined ? this.#raw : this.#raw.with(2 * first + 1, value);
    this.#raw = raw.filter((_, at) => isKept(at >> 1));
    this.#names = names.filter((_, at) => isKept(at));
  }

  /** The header lines to forward: all but hop-by-hop fields and those that `omit` selects. */
  lines(omit: (name: string) => boolean): string {
    const connection = this.get('connection');
    const named =
      connection === undefined || connection === 'keep-alive' ? NONE : listMembers(connection);
    let text = '';
    for (let at = 0; at < this.#names.length; at += 1) {
      const name = this.#names[at] ?? '';
      if (HOP_BY_HOP.includes(name) || omit(name)) continue;
      if (named !== NONE && named.has(name) && !END_TO_END.has(name)) continue;
      text += `${this.#raw[2 * at]}: ${safeText(this.#raw[2 * at + 1] ?? '')}\r\n`;
    }
    return text;
  }
}

const isForbiddenTrailer = (name: string): boolean =>
  FORBIDDEN_TRAILERS.has(name) || !isToken(name);

export const trailerLines = (trailers: readonly string[]): string =>
  trailers.length === 0 ? '' : new Fields(trailers).lines(isForbiddenTrailer);
