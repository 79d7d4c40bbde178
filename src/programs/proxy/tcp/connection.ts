// One client connection in TCP mode, spliced to a connection to an instance. If it carries HTTP/1.x
// and its instance leaves, it moves to another instance between two requests.
import type { Socket } from 'node:net';
import type { Instance } from '../../../client/index.ts';
import { type DialResult, dial } from '../dial.ts';
import { Hold } from '../hold.ts';
import { HttpFollower, startsHttpRequest } from './http-follower.ts';
import { isListed } from '../identity.ts';
import { holdDrainWhileInUse } from '../idle-connection.ts';
import type { Route } from '../route.ts';
import { reset, splice } from '../splice.ts';

export interface TcpConnectionParts {
  readonly route: Route;
  readonly connectMs: number;
  /** 0 for no limit. */
  readonly inactivityMs: number;
  /** The affinity key. */
  readonly key: string | undefined;
}

/** A connection to an instance whose HTTP messages are followed. */
interface Followed {
  readonly follower: HttpFollower;
  readonly instance: Instance;
  /** Closes the connection to the instance, and leaves the client's open. */
  readonly close: () => void;
}

export class TcpConnection {
  readonly #client: Socket;
  readonly #parts: TcpConnectionParts;
  /** While `detached`, the instance has left, and the client's next bytes start a new dial. */
  #phase: 'dialing' | 'spliced' | 'detached' = 'dialing';
  #followed: Followed | undefined;
  /** The latest hold of the current dial. */
  #hold: Hold | undefined;
  /** What the client has sent while there was no connection to an instance. */
  #input: Buffer[] = [];
  #inputBytes = 0;

  /** `client` must be paused. */
  constructor(client: Socket, parts: TcpConnectionParts) {
    this.#client = client;
    this.#parts = parts;
  }

  start(): void {
    const client = this.#client;
    // The `close` event follows every error, and handles it.
    client.on('error', () => undefined).on('timeout', () => reset(client));
    client.on('data', this.#onData).on('end', this.#onEnd).on('close', this.#onEnd);
    void this.#connect();
  }

  /** Runs before the splice forwards the bytes. */
  readonly #onData = (bytes: Buffer): void => {
    const followed = this.#followed;
    // A client's pool may have opened the connection in advance.
    if (followed?.follower.isUnused && this.#hasLeft(followed) && startsHttpRequest(bytes)) {
      this.#detach(followed);
    }
    if (this.#phase === 'spliced') {
      followed?.follower.onClientData(bytes);
      return;
    }
    this.#input.push(bytes);
    this.#inputBytes += bytes.length;
    if (this.#phase === 'detached') void this.#connect();
    this.#limitInput();
  };

  /** A FIN may be a half-close, but a request that may have been cancelled must not be sent. */
  readonly #onEnd = (): void => {
    if (this.#phase === 'detached') this.#client.end();
    else this.#hold?.cancel();
  };

  async #connect(): Promise<void> {
    const { route, connectMs, key } = this.#parts;
    const client = this.#client.setTimeout(0);
    this.#phase = 'dialing';
    try {
      const dialed = await dial(route.balancer, connectMs, key, () => this.#startHold());
      route.recordSuccess();
      const isCancelled = client.destroyed || (this.#hold !== undefined && client.readableEnded);
      this.#hold = undefined;
      if (!isCancelled) return this.#join(dialed);
      dialed.picked[Symbol.dispose]();
      reset(dialed.socket);
    } catch (error) {
      route.recordFailure(error);
    }
    reset(client);
  }

  #startHold(): Hold {
    const hold = new Hold(this.#parts.route, () => this.#limitInput());
    this.#hold = hold;
    if (this.#client.destroyed || this.#client.readableEnded) hold.cancel();
    this.#limitInput();
    return hold;
  }

  #limitInput(): void {
    const hold = this.#hold;
    hold?.setInput(this.#inputBytes, this.#input.length);
    if (hold?.mayRead === true) this.#client.resume();
    else this.#client.pause();
  }

  #join({ socket: instance, picked }: DialResult): void {
    const { route, inactivityMs } = this.#parts;
    const client = this.#client.setTimeout(inactivityMs);
    const follower = new HttpFollower();
    const hasInput = this.#input.length > 0;
    if (hasInput) {
      const input = Buffer.concat(this.#input);
      follower.onClientData(input);
      instance.write(input);
      this.#input = [];
      this.#inputBytes = 0;
    }
    this.#phase = 'spliced';
    const unsplice = splice(client, instance);
    instance.once('data', () => picked.answered());
    const isBusy = (): boolean => follower.isBusy;
    holdDrainWhileInUse(route.balancer, { client, instance, picked, hasInput, isBusy });
    this.#follow(follower, instance, picked.instance, unsplice);
  }

  #follow(follower: HttpFollower, socket: Socket, instance: Instance, unsplice: () => void): void {
    const close = (): void => {
      unsplice();
      unsubscribe();
      follower.stop();
      socket.resume().destroySoon();
    };
    const followed = { follower, instance, close };
    const detachIfLeft = (): void => {
      const isOpen = this.#client.readable && socket.readable;
      if (follower.isMovable && isOpen && this.#hasLeft(followed)) this.#detach(followed);
    };
    const unsubscribe = this.#parts.route.balancer.picker.subscribe(detachIfLeft);
    // Runs after the splice has forwarded the bytes.
    socket.on('data', (bytes: Buffer) => {
      follower.onInstanceData(bytes);
      detachIfLeft();
    });
    socket.once('close', () => {
      unsubscribe();
      follower.stop();
    });
    this.#followed = followed;
  }

  #hasLeft({ instance }: Followed): boolean {
    return !isListed(instance, this.#parts.route.balancer.picker);
  }

  #detach({ close }: Followed): void {
    close();
    this.#followed = undefined;
    this.#phase = 'detached';
    this.#client.resume();
  }
}
