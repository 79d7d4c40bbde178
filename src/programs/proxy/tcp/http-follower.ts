// Follows the message boundaries of a TCP connection that carries HTTP/1.x, without changing a byte.
// It stops for good at the first input whose meaning is in doubt.
import { type Message, MessageParser } from '../http/parser.ts';
import { authenticatesConnection } from '../http/request.ts';
import { isSubscription } from '../idle-connection.ts';

/** llhttp also accepts protocols that only resemble HTTP, such as RTSP. */
const REQUEST_LINE = /^\S+ \S+ HTTP\/1\.[01]\r\n/;

export const startsHttpRequest = (bytes: Buffer): boolean =>
  REQUEST_LINE.test(bytes.toString('latin1', 0, bytes.indexOf('\n') + 1));

interface Parsers {
  readonly requests: MessageParser;
  readonly responses: MessageParser;
}

export class HttpFollower {
  /** Neither side has sent a byte. */
  isUnused = true;
  /** Undefined before the first request, and after following has stopped. */
  #parsers: Parsers | undefined;
  /** The connection is about to close, or has state that another connection would lack. */
  #isPinned = false;

  /** A request has begun, and it or its response is incomplete. */
  get isBusy(): boolean {
    const parsers = this.#parsers;
    return parsers !== undefined && !(parsers.requests.isIdle && parsers.responses.isIdle);
  }

  /** The client's next request could go to another connection. */
  get isMovable(): boolean {
    return this.#parsers !== undefined && !this.#isPinned && !this.isBusy;
  }

  onClientData(bytes: Buffer): void {
    // `node --jitless` has no WebAssembly, which the parser needs.
    if (this.isUnused && startsHttpRequest(bytes) && 'WebAssembly' in globalThis) {
      const requests = new MessageParser('request');
      this.#parsers = { requests, responses: new MessageParser('response') };
    }
    this.isUnused = false;
    this.#parsers?.requests.feed(bytes);
    this.#advance();
  }

  onInstanceData(bytes: Buffer): void {
    this.isUnused = false;
    const request = this.#parsers?.requests.messages[0];
    if (this.#parsers === undefined || request === undefined) return this.stop();
    this.#parsers.responses.requestMethod = request.method;
    this.#parsers.responses.feed(bytes);
    this.#advance();
  }

  /** Frees the parsers. */
  stop(): void {
    this.#parsers?.requests.close();
    this.#parsers?.responses.close();
    this.#parsers = undefined;
  }

  #advance(): void {
    if (this.#parsers === undefined) return;
    const { requests, responses } = this.#parsers;
    while (isInterim(responses.messages[0])) responses.messages.shift();
    if (isInDoubt(requests) || isInDoubt(responses)) return this.stop();
    const [request] = requests.messages;
    const [response] = responses.messages;
    if (request?.method === 'CONNECT' || response?.isUpgrade === true) return this.stop();
    if (request && response && isSubscription(request, response)) return this.stop();
    if (request?.isComplete !== true || response?.isComplete !== true) {
      request?.body.splice(0);
      response?.body.splice(0);
      return;
    }
    this.#isPinned ||=
      !request.keepAlive || !response.keepAlive || authenticatesConnection(request.fields);
    requests.messages.shift();
    responses.messages.shift();
    // The instance may have declined an upgrade, such as the one to h2c that Java offers.
    requests.resume();
    if (!responses.isIdle) this.stop();
  }
}

const isInterim = (response: Message | undefined): boolean =>
  response !== undefined && response.status < 200 && !response.isUpgrade;

/** The input is invalid or ambiguous, or it is pipelined, or another protocol may have begun. */
const isInDoubt = ({ error, hasIrregularFraming, messages, remainder }: MessageParser): boolean =>
  error !== undefined || hasIrregularFraming || messages.length > 1 || (remainder?.length ?? 0) > 0;
