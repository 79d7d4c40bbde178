// Supplies the client's access token. A token file is reread to support rotation.
import { readFileSync } from 'node:fs';
import { cleanPath, unquote, fileErrorText } from '../../../shared/text/unquote.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { adoptedTokenIn, tokensIn } from '../../../shared/model/access/token-text.ts';

/** A token source, with the name of the flag, variable or option that set it. */
export interface TokenLocation {
  readonly sourceName: string;
  /** A path, or the token itself. */
  readonly from: string;
}

/**
 * Matches text that starts like a token or contains a complete one. Allows quotes, which container
 * env files do not strip.
 */
const TOKEN_PATTERN = /^[\s"'`“”‘’]*(?:bearer[\s:]+)?rct_|rct_[\w-]{43}/i;
/**
 * Text to redact: a partial token, or a long word with a digit and no slash, which may be another
 * product's secret.
 */
const MAYBE_SECRET = /rct_[\w-]{12,}|^(?=\D*\d)[^\s/\\]{20,}$/g;
const REREAD_MS = 2000;

/** True if the text is a token rather than a file path. */
export const isLiteralToken = (text: string): boolean =>
  TOKEN_PATTERN.test(text) || (adoptedTokenIn(text) !== undefined && !/[/\\]/.test(text));

export class TokenSource {
  readonly #location: TokenLocation;
  readonly #now: () => number;
  #token: string;
  #readAtMs: number;
  /** The error from the last read of the file, if any. */
  #readProblem: string | undefined;

  /** Throws an Error that names the file and its setting, never the token. */
  constructor(location: TokenLocation, now: () => number) {
    this.#location = location;
    this.#now = now;
    this.#token = readToken(location);
    this.#readAtMs = now();
  }

  /** True if the token can be rotated without a restart. */
  get isFile(): boolean {
    return !isLiteralToken(this.#location.from);
  }

  /** Advice to show when the token is rejected. */
  get remedy(): string {
    const { sourceName, from } = this.#location;
    if (this.#readProblem !== undefined) return this.#readProblem;
    return this.isFile
      ? `write a new token to ${redactedPath(from)}`
      : `restart with a new token in ${sourceName}`;
  }

  get current(): string {
    if (this.#now() - this.#readAtMs >= REREAD_MS) this.reread();
    return this.#token;
  }

  /** Rereads the token. Keeps the previous one if the file is invalid. */
  reread(): string {
    this.#readAtMs = this.#now();
    try {
      this.#token = readToken(this.#location);
      this.#readProblem = undefined;
    } catch (error) {
      // The file may be partly written.
      this.#readProblem = messageOf(error);
    }
    return this.#token;
  }
}

/** Extracts the token, ignoring surrounding text such as a BOM, quotes or a newline. */
function readToken({ sourceName, from }: TokenLocation): string {
  if (from.trim() === '')
    throw new Error(`${sourceName} is empty: set it to the path of a token file`);
  const isToken = isLiteralToken(from);
  const label = isToken ? sourceName : `${sourceName}: ${redactedPath(from)}`;
  const text = isToken ? from : readText(label, from);
  const [token = adoptedTokenIn(text), ...others] = new Set(tokensIn(text));
  if (text.trim() === '') throw new Error(`${label} is empty: it must contain the token`);
  if (token === undefined) {
    throw new Error(
      `${label} does not contain a complete token: expected rct_ followed by 43 characters`,
    );
  }
  if (others.length === 0) return token;
  throw new Error(`${label} contains ${others.length + 1} tokens: keep only one`);
}

const redactedPath = (from: string): string =>
  unquote(from).replaceAll(MAYBE_SECRET, (word) => `${word.slice(0, 4)}…`);

function readText(label: string, path: string): string {
  try {
    // Tokens are ASCII, so dropping NUL bytes also decodes UTF-16.
    return readFileSync(cleanPath(path), 'latin1').replaceAll('\0', '');
  } catch (cause) {
    const problem = fileErrorText(cause) ?? String(cause);
    throw new Error(`${label} cannot be read: ${problem}`, { cause });
  }
}
