// UDP at 0.0.0.0 or ::. A response must come from the address that was queried (RFC 2181, section
// 4.1), and Node has no IP_PKTINFO, so each local address gets a socket of its own, as in BIND. The
// wildcard socket receives only queries to other addresses, which trigger a rescan of the local
// addresses.
import type { RemoteInfo } from 'node:dgram';
import { isIPv4 } from 'node:net';
import { interfaceAddresses, localDestinations } from './local-addresses.ts';
import { type ListenerContext, openUdpSocket, type UdpSocket } from './udp-socket.ts';

/** A query that the wildcard socket has answered, possibly from the wrong address. */
interface StrayQuery {
  readonly message: Buffer;
  readonly sender: RemoteInfo;
}

const SCAN_MS = 10_000;
/** The minimum time between scans, however many stray queries arrive. */
const SCAN_PAUSE_MS = 100;
const MAX_STRAY_QUERIES = 64;
const MAX_INTERFACE_ADDRESSES = 256;
/**
 * The limit for addresses learned from stray queries, such as 127.0.0.2, which no interface lists.
 * The oldest is evicted.
 */
const MAX_LEARNED_ADDRESSES = 64;
/** If a stray query's destination is unknown, it is answered from up to this many new addresses. */
const MAX_CANDIDATES = 4;

export class WildcardListener {
  readonly #context: ListenerContext;
  readonly #address: string;
  readonly #port: number;
  readonly #sockets = new Map<string, UdpSocket>();
  readonly #learned = new Set<string>();
  #wildcard: UdpSocket | undefined;
  #strays: StrayQuery[] = [];
  /** False during a scan and the pause after it. */
  #mayScan = false;
  #isClosed = false;
  #cancelTimer: () => void = () => undefined;

  constructor(context: ListenerContext, address: string, port: number) {
    this.#context = context;
    this.#address = address;
    this.#port = port;
  }

  /** Rejects if the wildcard address cannot be bound. */
  async open(): Promise<void> {
    this.#wildcard = await openUdpSocket(this.#context, {
      address: this.#address,
      port: this.#port,
      reuseAddr: true,
      onQuery: (message, sender) => {
        const address = sender.address.replace(/^::ffff:(?=\d+\.)/, '');
        if (this.#strays.length >= MAX_STRAY_QUERIES) return;
        this.#strays.push({ message, sender: { ...sender, address } });
        if (this.#mayScan) void this.#scan();
      },
    });
    await this.#scan();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer();
    this.#wildcard?.close();
    for (const socket of this.#sockets.values()) socket.close();
    this.#sockets.clear();
  }

  async #scan(): Promise<void> {
    this.#mayScan = false;
    this.#cancelTimer();
    const strays = this.#strays;
    this.#strays = [];
    const known = strays.length === 0 ? undefined : await localDestinations(this.#port);
    const destinations = strays.map(({ sender }) => known?.get(`${sender.address}:${sender.port}`));
    for (const address of destinations) if (address !== undefined) this.#learn(address);
    const added = await this.#rebind();
    if (this.#isClosed) return;
    for (const [index, { message, sender }] of strays.entries()) {
      const destination = destinations[index];
      const candidates = added.filter((address) => isIPv4(address) === isIPv4(sender.address));
      for (const address of destination ? [destination] : candidates.slice(0, MAX_CANDIDATES)) {
        this.#sockets.get(address)?.respond(message, sender);
      }
    }
    const { clock } = this.#context;
    this.#cancelTimer = clock.after(SCAN_PAUSE_MS, () => {
      this.#mayScan = true;
      this.#cancelTimer = clock.after(
        this.#strays.length > 0 ? 0 : SCAN_MS,
        () => void this.#scan(),
      );
    });
  }

  #learn(address: string): void {
    this.#learned.add(address);
    for (const oldest of this.#learned) {
      if (this.#learned.size > MAX_LEARNED_ADDRESSES) this.#learned.delete(oldest);
    }
  }

  /**
   * Binds a socket for each new address and closes the sockets of addresses that are gone. Resolves
   * with the newly bound addresses.
   */
  async #rebind(): Promise<readonly string[]> {
    const wanted = new Set([...this.#interfaceAddresses(), ...this.#learned]);
    for (const [address, socket] of this.#sockets) {
      if (wanted.has(address)) continue;
      socket.close();
      this.#sockets.delete(address);
    }
    const added: string[] = [];
    for (const address of wanted) {
      if (this.#sockets.has(address) || this.#isClosed) continue;
      const options = { address, port: this.#port, reuseAddr: true };
      // If binding fails, the next scan retries. It fails, for example, for an IPv6 address during
      // duplicate address detection.
      const socket = await openUdpSocket(this.#context, options).catch(() => undefined);
      if (socket === undefined) continue;
      if (this.#isClosed) socket.close();
      else this.#sockets.set(address, socket);
      added.push(address);
    }
    return added;
  }

  #interfaceAddresses(): readonly string[] {
    try {
      return interfaceAddresses()
        .filter((address) => this.#address === '::' || isIPv4(address))
        .slice(0, MAX_INTERFACE_ADDRESSES);
    } catch {
      // Out of file descriptors, or a sandbox without netlink: keep what is bound.
      return [...this.#sockets.keys()].filter((address) => !this.#learned.has(address));
    }
  }
}
