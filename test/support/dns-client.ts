// A DNS client for tests. Responses are decoded by an independent library.
import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { type DecodedPacket, decode, encode, type Packet, RECURSION_DESIRED } from 'dns-packet';
import type { Question } from 'dns-packet';
import type { Address } from '../../src/shared/net/address/address.ts';

/** The library's types omit `rcode`. */
export type DnsResponse = DecodedPacket & { readonly rcode: string };

export const queryOf = (
  name: string,
  type: Question['type'],
  more: Partial<Packet> = {},
): Packet => ({
  type: 'query',
  id: 4711,
  flags: RECURSION_DESIRED,
  questions: [{ type, name }],
  ...more,
});

export const readResponse = (message: Buffer): DnsResponse => decode(message) as DnsResponse;

/**
 * Sends datagrams and resolves with the first response to one of them, or rejects if there is none. `from`
 * optionally selects the local source address.
 */
export function queryOverUdp(
  { host, port }: Address,
  messages: readonly Uint8Array[],
  timeoutMs: number,
  from?: string,
): Promise<DnsResponse> {
  return new Promise((resolve, reject) => {
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
    const end = (): void => {
      clearTimeout(timer);
      socket.close();
    };
    const fail = (error: Error): void => {
      end();
      reject(error);
    };
    const timer = setTimeout(() => fail(new Error('no response')), timeoutMs);
    // The host may report that the port is closed.
    socket.once('error', fail);
    socket.on('message', (response) => {
      // A late response to an earlier socket can arrive if this one has the same port.
      const id = response.subarray(0, 2);
      if (!messages.some((message) => id.equals(message.subarray(0, 2)))) return;
      end();
      resolve(readResponse(response));
    });
    const send = (): void => {
      for (const message of messages) socket.send(message, port, host);
    };
    if (from === undefined) send();
    else socket.bind({ address: from }, send);
  });
}

/** Sends a query on a new connection. */
export function queryOverTcp(
  address: Address,
  query: Packet,
  timeoutMs: number,
): Promise<DnsResponse> {
  return new Promise((resolve, reject) => {
    const socket = connect(address);
    const timer = setTimeout(() => socket.destroy(new Error('no response')), timeoutMs);
    const parts: Buffer[] = [];
    socket.on('connect', () => socket.write(framed(encode(query))));
    socket.on('data', (part: Buffer) => {
      parts.push(part);
      const all = Buffer.concat(parts);
      if (all.length < 2 || all.length < 2 + all.readUInt16BE()) return;
      resolve(readResponse(all.subarray(2, 2 + all.readUInt16BE())));
      socket.destroy();
    });
    socket.on('error', reject);
    socket.on('close', () => {
      clearTimeout(timer);
      reject(new Error('the connection ended without a response'));
    });
  });
}

/** Adds the length prefix of DNS over TCP. */
export function framed(message: Uint8Array): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}
