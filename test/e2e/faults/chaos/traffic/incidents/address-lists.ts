// The callers without a Rollcall library: a DNS resolver and a client of Consul's blocking queries.
// Both keep their list after an error, and try the next address when a connection is refused.
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { encode, type OptAnswer } from 'dns-packet';
import type { Address } from '../../../../../../src/shared/net/address/address.ts';
import { defined } from '../../../../../../src/shared/lib/assert.ts';
import { messageOf } from '../../../../../../src/shared/lib/errors.ts';
import { callService } from '../../../../../support/deployment/calls.ts';
import { queryOf, queryOverUdp } from '../../../../../support/dns-client.ts';
import { PORTS } from './hosts.ts';

const RETRY_MS = 250;
const DNS_TIMEOUT_MS = 1000;
/** Also the TTL of a negative response. */
const DNS_MIN_TTL_S = 1;
/** Only a timeout reveals a frozen node, so the queries are short. */
const CONSUL_WAIT = '2s';
const CONSUL_TIMEOUT_MS = 4000;

/** Queries one node. Rejects if the response is an error. */
type Lookup = (
  host: string,
) => Promise<{ readonly addresses: readonly Address[]; readonly validMs: number }>;

/** Ten SRV records need more than 512 bytes. */
const EDNS = { type: 'OPT', name: '.', udpPayloadSize: 1232 } as OptAnswer;

export const serviceQuery = (type: 'SRV' | 'A'): Buffer =>
  encode(queryOf('payment.default.svc.cluster.local', type, { additionals: [EDNS] }));

export const dnsLookup: Lookup = async (host) => {
  const query = serviceQuery('SRV');
  const response = await queryOverUdp({ host, port: PORTS.dns }, [query], DNS_TIMEOUT_MS);
  const { rcode, answers = [], additionals = [] } = response;
  if (rcode !== 'NOERROR' && rcode !== 'NXDOMAIN') throw new Error(rcode);
  const records = answers.filter((record) => record.type === 'SRV');
  const hosts = additionals.flatMap((record) => (record.type === 'A' ? [record] : []));
  const addresses = records.map(({ data: { target, port } }) => ({
    host: defined(
      hosts.find(({ name }) => name === target),
      `${target} has an address`,
    ).data,
    port,
  }));
  return { addresses, validMs: 1000 * (records[0]?.ttl ?? DNS_MIN_TTL_S) };
};

export function consulLookup(ca: Buffer, token: string): Lookup {
  let index = '0';
  return async (host) => {
    const path = `/v1/health/service/payment?passing&index=${index}&wait=${CONSUL_WAIT}`;
    // Like Consul's own watches, start over after an error.
    index = '0';
    const signal = AbortSignal.timeout(CONSUL_TIMEOUT_MS);
    const headers = { 'x-consul-token': token };
    const request = get({ host, port: PORTS.consul, path, ca, headers, signal });
    // The response reports a later error too.
    request.on('error', () => undefined);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (response.statusCode !== 200) throw new Error(`status ${response.resume().statusCode}`);
    const entries = (await json(response)) as { Service: { Address: string; Port: number } }[];
    index = String(response.headers['x-consul-index']);
    const addresses = entries.map(({ Service }) => ({ host: Service.Address, port: Service.Port }));
    return { addresses, validMs: 0 };
  };
}

/** Calls the addresses by round robin. Resolves with the id of the instance. */
export async function callInTurn(
  addresses: readonly Address[],
  turn: number,
  signal: AbortSignal,
): Promise<string> {
  const first = turn % Math.max(1, addresses.length);
  let failure: unknown = new Error('the list is empty');
  for (const address of [...addresses.slice(first), ...addresses.slice(0, first)]) {
    try {
      return await callService({ ...address, agent: false, signal });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ECONNREFUSED') throw error;
      failure = error;
    }
  }
  throw failure;
}

export class AddressList {
  /** The changes of the list, and the errors. */
  output = '';
  /** The node of the last response. */
  node: string | undefined;
  #addresses: readonly Address[] = [];
  #calls = 0;
  #lastEvent = '';

  /** Stays with a node until a lookup fails there. */
  constructor(hosts: readonly string[], lookup: Lookup) {
    void this.#follow(hosts, lookup);
  }

  call(signal: AbortSignal): Promise<string> {
    return callInTurn(this.#addresses, this.#calls++, signal);
  }

  async #follow(hosts: readonly string[], lookup: Lookup): Promise<void> {
    for (let errors = 0; ;) {
      const host = defined(hosts[errors % hosts.length], 'there is a node');
      try {
        const { addresses, validMs } = await lookup(host);
        this.#addresses = addresses;
        this.node = host;
        this.#log(`${host}: [${addresses.map(({ port }) => port).join()}]`);
        await delay(validMs);
      } catch (error) {
        errors++;
        this.#log(`${host}: ${messageOf(error)}`);
        await delay(RETRY_MS);
      }
    }
  }

  #log(event: string): void {
    if (event !== this.#lastEvent) this.output += `${new Date().toISOString()} ${event}\n`;
    this.#lastEvent = event;
  }
}
