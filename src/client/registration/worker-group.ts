// Workers of node:cluster (or pm2) that register one id share a registration, which only the last
// of them may deregister. The primary process acts as the reference count: each worker listens on
// the same private loopback address, and the primary keeps that address open while any worker
// listens on it.
import cluster from 'node:cluster';
import { createHash } from 'node:crypto';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import type { EmitEvent } from '../core/events.ts';
import { finishesWithin, processRuntime } from '../core/process.ts';
import { keyOf, type InstanceSpec } from './registration.ts';

/**
 * The delay before leaving the group. pm2 stops a worker as soon as its replacement listens, which
 * is just before the replacement joins the group.
 */
const LINGER_MS = 200;
/** How long to wait for a response from the primary or from another worker. */
const RESPONSE_TIMEOUT_MS = 1000;
const GREETING = 'rollcall\n';

/** Returns undefined outside a worker. */
export const workerGroup = (instance: InstanceSpec, emit: EmitEvent): WorkerGroup | undefined =>
  cluster.isWorker ? new WorkerGroup(instance, emit) : undefined;

export class WorkerGroup {
  readonly #instance: InstanceSpec;
  readonly #emit: EmitEvent;
  readonly #server: Server = createServer((socket) => {
    socket.on('error', () => undefined).end(GREETING, () => socket.destroy());
  });
  #address: AddressInfo | undefined;
  #leaveResult: Promise<boolean> | undefined;

  constructor(instance: InstanceSpec, emit: EmitEvent) {
    this.#instance = instance;
    this.#emit = emit;
  }

  /**
   * Joins the group, and never rejects. It emits a warning if the private loopback address is
   * unavailable, as on macOS, which has only 127.0.0.1.
   */
  async join(): Promise<void> {
    const { instance_id: id, host, port } = this.#instance;
    const name = JSON.stringify([keyOf(this.#instance), host, port]);
    const [a = 0, b = 0, c = 0] = createHash('sha256').update(name).digest();
    const server = this.#server;
    const joined = new Promise<void>((resolve) => {
      server.on('error', ({ message: reason }) => {
        this.#emit({ kind: 'shared-id', id, reason });
        resolve();
      });
      // The primary would mistake this 'listening' event for that of an application server, so it
      // is suppressed.
      const emit = server.emit.bind(server);
      server.emit = (event: string, ...args: unknown[]) => {
        if (event !== 'listening') return emit(event, ...args);
        this.#address = server.unref().address() as AddressInfo;
        resolve();
        return true;
      };
    });
    // All workers that ask for port 0 of an address get the same port.
    server.listen(0, `127.${1 + (a % 254)}.${b}.${1 + (c % 254)}`);
    await finishesWithin(joined, RESPONSE_TIMEOUT_MS);
  }

  /** Leaves the group. Resolves with true if another worker is still in it. */
  leave(): Promise<boolean> {
    this.#leaveResult ??= this.#leave();
    return this.#leaveResult;
  }

  async #leave(): Promise<boolean> {
    if (this.#server.listening) await processRuntime.sleep(LINGER_MS);
    this.#server.close();
    if (this.#address === undefined) return false;
    // This worker has stopped listening, so a greeting can only come from another worker.
    const socket = connect(this.#address.port, this.#address.address);
    let isGreeted = false;
    socket.on('error', () => undefined);
    socket.on('data', (data) => {
      isGreeted ||= String(data) === GREETING;
    });
    const closed = new Promise((resolve) => socket.once('close', resolve));
    await finishesWithin(closed, RESPONSE_TIMEOUT_MS);
    socket.destroy();
    return isGreeted;
  }
}
