// Ends server-sent events between two events when their instance leaves. No drain is long enough
// for such a stream, and its client reconnects.
import type { Socket } from 'node:net';
import type { Picked, ServiceCaller } from '../../../client/index.ts';
import type { Message } from './parser.ts';
import { isListed } from '../identity.ts';

const CR = 0x0d;
const LF = 0x0a;
const COLON = 0x3a;

export class EventStream {
  readonly #response: Message;
  /** Encoded content has no visible events. */
  readonly #isPlain: boolean;
  /** The instance has left, and the service has another. */
  #isReplaced = false;
  #previousByte = LF;
  /** A field has begun since the last empty line. Comments are not fields. */
  #isInEvent = false;

  /** Follows the instance list until `instance` closes. `notify` asks for a call of `prepare`. */
  constructor(
    response: Message,
    { picker }: ServiceCaller,
    picked: Picked,
    instance: Socket,
    notify: () => void,
  ) {
    const { fields } = response;
    this.#response = response;
    this.#isPlain =
      /^(?:identity)?$/i.test(fields.get('content-encoding') ?? '') &&
      /^(?:chunked)?$/i.test(fields.get('transfer-encoding') ?? '');
    const update = (): void => {
      // The client of a last instance has nowhere to move. Its stream stays, and delays no drain.
      picked.setIdle(picker.size === 0);
      this.#isReplaced = picker.size > 0 && !isListed(picked.instance, picker);
      if (this.#isReplaced) queueMicrotask(notify);
    };
    instance.once('close', picker.subscribe(update));
    update();
  }

  /**
   * Must see every part of the body once, before it is forwarded. If the stream has to end, this
   * completes the response after the last whole event.
   */
  prepare(isShuttingDown: boolean): void {
    const response = this.#response;
    if (!this.#isPlain || response.isComplete) return;
    const { body } = response;
    let end = this.#isBetweenEvents ? { parts: 0, bytes: 0 } : undefined;
    for (const [index, part] of body.entries()) {
      const bytes = this.#scan(part);
      if (bytes > 0) end = { parts: index, bytes };
    }
    if (end === undefined || !(this.#isReplaced || isShuttingDown)) return;
    const [last] = body.splice(end.parts);
    if (last !== undefined && end.bytes > 0) body.push(last.subarray(0, end.bytes));
    response.isComplete = true;
  }

  get #isBetweenEvents(): boolean {
    return !this.#isInEvent && isLineEnd(this.#previousByte);
  }

  /** Returns the offset of the last position between events, or 0. */
  #scan(part: Buffer): number {
    let boundary = 0;
    for (let at = 0; at < part.length; at += 1) {
      const byte = part[at] ?? 0;
      const startsLine =
        isLineEnd(this.#previousByte) && !(this.#previousByte === CR && byte === LF);
      if (startsLine && byte !== COLON) this.#isInEvent = !isLineEnd(byte);
      this.#previousByte = byte;
      if (this.#isBetweenEvents) boundary = at + 1;
    }
    return boundary;
  }
}

const isLineEnd = (byte: number): boolean => byte === LF || byte === CR;
