// Allocates ports for test servers below the kernel's ephemeral range, so that nothing takes a port
// before its server starts or while it is down. A process reserves a block of ports by listening on
// the last one.
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';

const FIRST_PORT = 10_000;
const BLOCK_PORTS = 100;
const BLOCKS = Math.floor((firstEphemeralPort() - FIRST_PORT) / BLOCK_PORTS);

interface Block {
  /** The next port to hand out. */
  next: number;
  /** The port that reserves the block; it is never handed out. */
  readonly lockPort: number;
}

let current: Block | undefined;
const taken: Server[] = [];

/** Returns distinct free ports that are never handed out again. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    if (current === undefined || current.next === current.lockPort) current = await takeBlock();
    const port = current.next;
    current.next += 1;
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

/** For a server that a test stops or restarts, or for an address that refuses connections. */
export const freeAddress = async (): Promise<string> => `127.0.0.1:${(await freePorts(1))[0]}`;

/** Starts a server on loopback and returns its port. By default, the kernel chooses the port. */
export async function listenLocally(server: Server, port = 0): Promise<number> {
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Returns the first port of a free block, for the nodes of `rollcall dev`. */
export async function freeBasePort(): Promise<number> {
  for (;;) {
    const block = await takeBlock();
    const ports = Array.from({ length: BLOCK_PORTS - 1 }, (_, offset) => block.next + offset);
    const free = await Promise.all(ports.map(isFree));
    if (free.every(Boolean)) return block.next;
  }
}

/** The start of the kernel's ephemeral port range, if enough ports lie below it. */
function firstEphemeralPort(): number {
  const fallback = 32_768;
  const setting = '/proc/sys/net/ipv4/ip_local_port_range';
  if (!existsSync(setting)) return fallback;
  const range = readFileSync(setting, 'utf8');
  const lowest = Number.parseInt(range, 10);
  return lowest >= FIRST_PORT + 50 * BLOCK_PORTS ? lowest : fallback;
}

async function takeBlock(): Promise<Block> {
  for (let step = 0; step < BLOCKS; step += 1) {
    // Processes that start together begin at different blocks.
    const first = FIRST_PORT + BLOCK_PORTS * ((process.pid + step) % BLOCKS);
    const lockPort = first + BLOCK_PORTS - 1;
    const server = await listenAt(lockPort);
    if (server === undefined) continue;
    taken.push(server.unref());
    return { next: first, lockPort };
  }
  throw new Error(`every block of ports from ${FIRST_PORT} on is reserved by a running test`);
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenAt(port);
  if (server === undefined) return false;
  await new Promise((resolve) => server.close(resolve));
  return true;
}

function listenAt(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(undefined));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}
