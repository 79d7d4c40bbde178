// A TCP load balancer frontend for each node, for the xDS clients. gRPC has no usable keepalive on
// its xDS channel, so a load balancer must close the connections to a frozen node. This one checks
// only that a node responds: leaving a node that is cut off or removed is up to Rollcall.
import { connect, createServer, type Server, type Socket } from 'node:net';
import { status } from '@grpc/grpc-js';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { listenLocally } from '../../../../support/free-ports.ts';
import type { TestbedNode } from '../../../../support/harness/environments/testbed.ts';

const CHECK_EVERY_MS = 1000;
const CHECK_TIMEOUT_MS = 3000;

class Frontend {
  node: TestbedNode;
  address = '';
  #isFrozen = false;
  readonly #sockets = new Set<Socket>();
  readonly #server: Server = createServer({ noDelay: true }, (socket) => this.#accept(socket));

  constructor(node: TestbedNode) {
    this.node = node;
  }

  async listen(): Promise<this> {
    this.address = `127.0.0.1:${await listenLocally(this.#server)}`;
    return this;
  }

  async check(): Promise<void> {
    this.#isFrozen = await this.node.status(CHECK_TIMEOUT_MS).then(
      () => false,
      (error: { readonly code?: status }) => error.code === status.DEADLINE_EXCEEDED,
    );
    if (this.#isFrozen) for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(client: Socket): void {
    if (this.#isFrozen) return void client.destroy();
    const [host = '', port] = this.node.clientAddress.split(':');
    const server = connect({ host, port: Number(port), noDelay: true });
    this.#sockets.add(client);
    client.on('error', () => undefined).pipe(server);
    server.on('error', () => client.destroy()).pipe(client);
    client.once('close', () => {
      this.#sockets.delete(client);
      server.destroy();
    });
  }
}

export class XdsFrontends {
  readonly #frontends: readonly Frontend[];
  readonly #timer: NodeJS.Timeout;

  private constructor(frontends: readonly Frontend[]) {
    this.#frontends = frontends;
    this.#timer = setInterval(() => {
      for (const frontend of frontends) void frontend.check();
    }, CHECK_EVERY_MS);
  }

  static async start(nodes: readonly TestbedNode[]): Promise<XdsFrontends> {
    return new XdsFrontends(await Promise.all(nodes.map((node) => new Frontend(node).listen())));
  }

  /** Points the frontends of former members at their successors, as an operator would. */
  update(nodes: readonly TestbedNode[]): void {
    const added = nodes.filter((node) => this.#frontends.every((one) => one.node !== node));
    for (const frontend of this.#frontends.filter(({ node }) => !nodes.includes(node)))
      frontend.node = defined(added.pop(), 'every former member has a successor');
  }

  /** All addresses, beginning with the one that leads to `first`. */
  addressesFrom(first: TestbedNode): readonly string[] {
    const position = this.#frontends.findIndex(({ node }) => node === first);
    const addresses = this.#frontends.map(({ address }) => address);
    return [...addresses.slice(position), ...addresses.slice(0, position)];
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    for (const frontend of this.#frontends) frontend.close();
  }
}
