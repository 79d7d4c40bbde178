// Decides where the body of a message ends (RFC 9112, section 6.3). The parser and the writer both
// follow this decision, and the fields are rewritten so that the recipient reaches it too.
import { type Fields, isToken, trimBlanks } from './fields.ts';

/** A length in bytes, chunks, or everything until the connection closes. */
export type Framing = number | 'chunked' | 'close';

export interface DeclaredFraming {
  /** Undefined if the message has neither Content-Length nor Transfer-Encoding. */
  readonly framing: Framing | undefined;
  /** The fields were contradictory or redundant, so the sender may mean another framing. */
  readonly isRepaired: boolean;
}

const DIGITS = /^\d+$/;
const isLength = (text: string): boolean => DIGITS.test(text) && Number(text) < 2 ** 64;
const membersOf = (list: string): readonly string[] => list.split(',').map(trimBlanks);

/** Repairs `fields` in place. Returns the reason if the framing is ambiguous. */
export function declaredFraming(
  fields: Fields,
  kind: 'request' | 'response',
): DeclaredFraming | string {
  let isRepaired = false;
  let length = fields.get('content-length');
  if (length !== undefined && !isLength(length)) {
    const lengths = membersOf(length);
    const isSame = (one: string): boolean => isLength(one) && Number(one) === Number(lengths[0]);
    if (!lengths.every(isSame)) return 'Invalid Content-Length';
    [length] = lengths;
    fields.replace('content-length', length);
    isRepaired = true;
  }
  const framing = length === undefined ? undefined : Number(length);
  const list = fields.get('transfer-encoding');
  if (list === undefined) return { framing, isRepaired };

  const members = membersOf(list);
  // RFC 2616 had the coding `identity`, which clients still ignore.
  const codings = members.filter(
    (member) => member !== '' && (kind === 'request' || member.toLowerCase() !== 'identity'),
  );
  if (codings.length < members.length) {
    fields.replace('transfer-encoding', codings.join(', ') || undefined);
    isRepaired = true;
  }
  const last = codings.at(-1)?.toLowerCase();
  if (last === undefined) return { framing, isRepaired };
  if (last.includes('chunked') && !isToken(last)) return 'Invalid Transfer-Encoding';
  if (length !== undefined) {
    // The body would last until a close, which a sender that means the length never sends.
    if (last !== 'chunked') return 'Content-Length with a Transfer-Encoding other than chunked';
    fields.replace('content-length', undefined);
    isRepaired = true;
  }
  return { framing: last === 'chunked' ? last : 'close', isRepaired };
}

/** Whether a response can have a body. */
export const hasContent = (method: string, status: number): boolean =>
  method !== 'HEAD' && status >= 200 && status !== 204 && status !== 304;
