// The certificate, private key and trusted CA of a process. The files are reloaded periodically
// while in use. Invalid files are rejected, and the last valid ones stay in effect.
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { cleanPath, unquote, fileErrorText } from '../../text/unquote.ts';
import { messageOf } from '../../lib/errors.ts';
import { warnAtMs } from '../../model/access/grant-expiry.ts';
import { chainProblem } from './chain.ts';
import {
  certificatesIn,
  sortChain,
  isInlinePem,
  parsePrivateKey,
  decodePem,
  normalizePem,
} from '../../text/pem.ts';

/** One of the files, with the flag, variable or option that names it. */
export interface TlsFile {
  readonly sourceName: string;
  /** A path, or inline PEM. */
  readonly from: string;
}

export interface TlsPaths {
  readonly ca: TlsFile;
  /** The local certificate and key. A client may have none. */
  readonly keyPair: { readonly cert: TlsFile; readonly key: TlsFile } | undefined;
}

/** The contents of the files, in PEM format. The leaf certificate precedes its intermediates. */
export interface TlsContent {
  readonly ca: string;
  readonly keyPair: { readonly cert: string; readonly key: string } | undefined;
}

export interface TlsEvents {
  /**
   * Validates files before they are applied. Returns the problem, phrased to follow "the
   * certificate", or undefined.
   */
  verify?(content: TlsContent): string | undefined;
  /** `notAfter`: the expiry of the new certificate; undefined without a certificate. */
  onChanged?(notAfter: string | undefined): void;
  /**
   * Called once per error, and only if it persists for two reloads, because a certificate and its
   * key are not replaced atomically. The reason names the file.
   */
  onRejected?(reason: string): void;
  /**
   * Called daily during the last fifth of the certificate's validity period (at most two weeks),
   * and after it has expired.
   */
  onExpiring?(notAfter: string): void;
  /** Added to the error for an expired certificate. */
  readonly remedy?: string | undefined;
}

type Listener = (content: TlsContent) => void;

const REREAD_MS = 2000;
const DAY_MS = 86_400_000;
const NO_ERROR = { reason: '', isReported: false };

export class TlsFiles {
  readonly #paths: TlsPaths;
  readonly #events: TlsEvents;
  readonly #rereadMs: number;
  readonly #listeners = new Set<Listener>();
  #content: TlsContent;
  /** The file contents that were last applied. */
  #applied: string;
  /** The current reload error, and whether it was reported. */
  #error = NO_ERROR;
  #timer: NodeJS.Timeout | undefined;
  /** Unix time of the next expiry warning; undefined until computed. */
  #warnAtMs: number | undefined;

  /** Throws an Error that names the file and its setting. */
  constructor(paths: TlsPaths, events: TlsEvents = {}, rereadMs = REREAD_MS) {
    this.#paths = paths;
    this.#events = events;
    this.#rereadMs = rereadMs;
    const { ca, keyPair } = paths;
    const raw = {
      ca: readSync(ca),
      keyPair: keyPair && { cert: readSync(keyPair.cert), key: readSync(keyPair.key) },
    };
    this.#content = this.#verify(raw);
    this.#applied = JSON.stringify(raw);
  }

  get content(): TlsContent {
    return this.#content;
  }

  /**
   * Why nodes would reject this certificate, as far as this process can tell, or undefined. The
   * text is phrased to follow "the certificate".
   */
  get certProblem(): string | undefined {
    const { keyPair } = this.#content;
    const notAfter = keyPair && new X509Certificate(keyPair.cert).validTo;
    const isExpired = notAfter !== undefined && Date.parse(notAfter) < Date.now();
    return isExpired ? `expired ${notAfter}` : chainProblem(this.#content);
  }

  /** Calls `listener` now and after each change. Returns a function that unsubscribes. */
  subscribe(listener: Listener): () => void {
    this.#listeners.add(listener);
    this.#timer ??= setInterval(() => void this.reload(), this.#rereadMs).unref();
    listener(this.#content);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    };
  }

  #verify(raw: TlsContent): TlsContent {
    const content = validateFiles(this.#paths, raw, this.#events.remedy);
    const problem = this.#events.verify?.(content);
    const { keyPair, ca } = this.#paths;
    if (problem !== undefined) throw new Error(`${fileLabel(keyPair?.cert ?? ca)} ${problem}`);
    return content;
  }

  /** Calls `onExpiring` if that is due, as every reload does. */
  warnBeforeExpiry(): void {
    const { keyPair } = this.#content;
    const now = Date.now();
    if (keyPair === undefined || now < (this.#warnAtMs ?? 0)) return;
    const { validFrom, validTo } = new X509Certificate(keyPair.cert);
    const validity = { createdAtMs: Date.parse(validFrom), expiresAtMs: Date.parse(validTo) };
    this.#warnAtMs ??= warnAtMs(validity);
    if (now < this.#warnAtMs) return;
    this.#warnAtMs = now + DAY_MS;
    this.#events.onExpiring?.(validTo);
  }

  /** Reads the files now, as the timer does. Never rejects: errors go to `onRejected`. */
  async reload(): Promise<void> {
    this.warnBeforeExpiry();
    const { ca, keyPair } = this.#paths;
    try {
      const [newCa, cert, key] = await Promise.all([
        readAsync(ca),
        keyPair && readAsync(keyPair.cert),
        keyPair && readAsync(keyPair.key),
      ]);
      const raw = { ca: newCa, keyPair: keyPair && { cert: cert ?? '', key: key ?? '' } };
      if (JSON.stringify(raw) === this.#applied) {
        this.#error = NO_ERROR;
        return;
      }
      const content = this.#verify(raw);
      this.#error = NO_ERROR;
      this.#content = content;
      this.#applied = JSON.stringify(raw);
      this.#warnAtMs = undefined;
      for (const listener of this.#listeners) listener(content);
      this.#events.onChanged?.(
        content.keyPair && new X509Certificate(content.keyPair.cert).validTo,
      );
    } catch (error) {
      const reason = messageOf(error);
      const isRepeated = reason === this.#error.reason;
      if (isRepeated && !this.#error.isReported) this.#events.onRejected?.(reason);
      this.#error = { reason, isReported: isRepeated };
    }
  }
}

function validateFiles({ ca, keyPair }: TlsPaths, raw: TlsContent, remedy?: string): TlsContent {
  const roots = withFileName(ca, () => certificatesIn(raw.ca));
  // An expired CA is harmless if another one is valid.
  const hasValidRoot = roots.some((one) => validityProblem(one) === undefined);
  if (!hasValidRoot) assertWithinValidity(ca, roots.find(startsLater) ?? roots[0]);
  if (keyPair === undefined || raw.keyPair === undefined) return raw;
  const { cert, key } = raw.keyPair;
  const certificates = withFileName(keyPair.cert, () => certificatesIn(cert));
  const privateKey = withFileName(keyPair.key, () => parsePrivateKey(key));
  const chain = sortChain(certificates, privateKey);
  if (chain === undefined) {
    throw new Error(
      `${fileLabel(keyPair.key)} is not the private key of ${fileLabel(keyPair.cert)}`,
    );
  }
  assertWithinValidity(keyPair.cert, chain[0], remedy);
  return { ca: raw.ca, keyPair: { cert: chain.join(''), key } };
}

/** The same files become valid once the clock is set, or with time. */
export class NotYetValid extends Error {}

const startsLater = ({ validFrom }: X509Certificate): boolean => Date.parse(validFrom) > Date.now();

function assertWithinValidity(
  file: TlsFile,
  certificate: X509Certificate | undefined,
  remedy?: string,
): void {
  const problem = certificate && validityProblem(certificate);
  if (certificate === undefined || problem === undefined) return;
  const message = `${fileLabel(file)} is not valid ${problem}`;
  if (Date.parse(certificate.validTo) >= Date.now()) throw new NotYetValid(message);
  throw new Error(remedy ? `${message}: ${remedy}` : message);
}

/** Returns the text to follow "is not valid" if the certificate is outside its validity period. */
export function validityProblem(
  { validFrom, validTo }: X509Certificate,
  nowMs = Date.now(),
): string | undefined {
  if (Date.parse(validFrom) > nowMs) return `before ${validFrom}: check the system clock`;
  return Date.parse(validTo) < nowMs ? `after ${validTo}` : undefined;
}

const readSync = (file: TlsFile): string =>
  isInlinePem(file.from)
    ? normalizePem(file.from)
    : decodePem(tryRead(file, () => readFileSync(cleanPath(file.from))));

const readAsync = async (file: TlsFile): Promise<string> =>
  isInlinePem(file.from)
    ? normalizePem(file.from)
    : await readFile(cleanPath(file.from)).then(decodePem, (error: unknown) => {
        throw readError(file, error);
      });

function tryRead<T>(file: TlsFile, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw readError(file, error);
  }
}

function readError(file: TlsFile, cause: unknown): Error {
  const problem = fileErrorText(cause);
  const code = cause instanceof Error && 'code' in cause ? ` (${String(cause.code)})` : '';
  const why = problem === undefined ? code : `: ${problem}`;
  return new Error(`${fileLabel(file)} cannot be read${why}`, { cause });
}

/** Prefixes any error of `work` with the file's name. */
function withFileName<T>(file: TlsFile, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw new Error(`${fileLabel(file)} ${messageOf(cause)}`, { cause });
  }
}

const fileLabel = ({ sourceName, from }: TlsFile): string =>
  isInlinePem(from) ? `${sourceName}: the value` : `${sourceName}: ${unquote(from)}`;
