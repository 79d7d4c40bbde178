// Writes a message to a socket, combining its head and small body parts into one system call.
import type { Socket } from 'node:net';
import { trailerLines } from './fields.ts';
import type { Message } from './parser.ts';

/** Up to this size, copying a body part into the pending text is cheaper than a vectored write. */
const MAX_COPIED_BYTES = 4096;

export class MessageWriter {
  /** The whole message has been passed to the socket. */
  isComplete = false;
  readonly #socket: Socket;
  readonly #message: Message;
  readonly #isChunked: boolean;
  #head: string;
  /** The index of the first unwritten part of the body. */
  #next = 0;

  constructor(socket: Socket, message: Message, head: string, isChunked: boolean) {
    this.#socket = socket;
    this.#message = message;
    this.#head = head;
    this.#isChunked = isChunked;
  }

  /** Writes what has arrived since the last call. With `retain`, the message keeps its body. */
  write(retain: boolean): void {
    if (this.isComplete) return;
    const socket = this.#socket;
    const { body, isComplete, trailers } = this.#message;
    let text = this.#head;
    this.#head = '';
    for (; this.#next < body.length; this.#next += 1) {
      const part = body[this.#next];
      if (part === undefined) break;
      if (this.#isChunked) text += `${part.length.toString(16)}\r\n`;
      if (part.length <= MAX_COPIED_BYTES) text += part.toString('latin1');
      else {
        if (socket.writableCorked === 0) socket.cork();
        if (text !== '') socket.write(text, 'latin1');
        socket.write(part);
        text = '';
      }
      if (this.#isChunked) text += '\r\n';
    }
    if (isComplete && this.#isChunked) text += `0\r\n${trailerLines(trailers)}\r\n`;
    if (text !== '') socket.write(text, 'latin1');
    if (socket.writableCorked > 0) socket.uncork();
    this.isComplete = isComplete;
    if (retain || isComplete) return;
    body.length = 0;
    this.#next = 0;
  }
}
