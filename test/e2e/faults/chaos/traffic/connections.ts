// Lists the TCP connections of a process from /proc (proc_net(5)), to tell which node a client uses.
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { endianness } from 'node:os';

const ESTABLISHED = '01';

/** The `host:port` of every IPv4 peer, also of the dual-stack sockets that grpcio uses. */
export function peersOf(pid: number): readonly string[] {
  const files = new Set(readdirSync(`/proc/${pid}/fd`).map((fd) => targetOf(pid, fd)));
  return [`/proc/${pid}/net/tcp`, `/proc/${pid}/net/tcp6`]
    .filter((table) => existsSync(table))
    .flatMap((table) => readFileSync(table, 'utf8').split('\n'))
    .map((line) => line.trim().split(/\s+/))
    .filter((columns) => columns[3] === ESTABLISHED && files.has(`socket:[${columns[9]}]`))
    .map((columns) => addressOf(columns[2] ?? ''));
}

function targetOf(pid: number, fd: string): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/fd/${fd}`);
  } catch {
    // The file has just been closed.
    return undefined;
  }
}

function addressOf(hex: string): string {
  const [host = '', port = ''] = hex.split(':');
  const bytes = Buffer.from(host.slice(-8), 'hex');
  if (endianness() === 'LE') bytes.swap32();
  return `${bytes.join('.')}:${Number.parseInt(port, 16)}`;
}
