// Turns one query into at most one response, for UDP and TCP alike.
import type { ConsulDnsSettings } from '../../shared/config/consul-settings.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { DnsClients } from './client-access.ts';
import { ConsulZones } from './consul-zones.ts';
import type { PauseDetector } from './pause-detector.ts';
import { Resolver, type Pending } from './resolver.ts';
import { type EdnsOptions, type ParsedQuery, parseQuery, type Question } from './query.ts';
import { emptyReply, ReplyWriter, truncatedReply } from './reply.ts';
import type { ServiceCache } from './service-cache.ts';
import type { DnsCounters } from './counters.ts';
import { CLASS_IN, RCODE, HEADER_BYTES, RR_TYPE } from './wire.ts';
import { labelsOf, type Zone } from './zone.ts';

/** The client and the transport of a query. */
export interface QueryClient {
  readonly transport: 'udp' | 'tcp';
  /**
   * The offset by which address records are rotated for load balancing; constant per client
   * address. The `consul.` zone uses it only to choose the SRV records that fit.
   */
  readonly rotationOffset: number;
  /** The client exceeded the rate limit and must retry over TCP. */
  readonly isRateLimited: boolean;
  readonly address: string;
  /** The local address that received the query; '' if unknown. */
  readonly localAddress: string;
}

interface Context {
  readonly clock: Clock;
  readonly zone: Zone;
  /** Enables the `consul.` zone. */
  readonly consulDatacenter?: string | undefined;
  readonly consulDns?: ConsulDnsSettings | undefined;
  readonly services: ServiceCache;
  readonly clients: DnsClients;
  readonly counters: DnsCounters;
  readonly pauses?: PauseDetector | undefined;
  /** Called when even a TCP response cannot hold all records. */
  readonly onPartial: (name: string) => void;
}

const SERIAL_MODULUS = 2 ** 32;
const FLAG_QR = 0x80;
const OPCODE_MASK = 0x78;

export class Responder {
  readonly #context: Context;
  readonly #resolver: Resolver;
  readonly #writer: ReplyWriter;
  readonly #consul: ConsulZones | undefined;
  /** Whether the node is ready. Until it is, queries get SERVFAIL. */
  serving = false;
  /** The last registry revision received from the main thread. It is the SOA serial. */
  revision = 0;

  constructor(context: Context) {
    this.#context = context;
    this.#resolver = new Resolver(context.zone, context.services);
    this.#writer = new ReplyWriter(context.zone);
    const { consulDatacenter: datacenter, consulDns, services } = context;
    if (datacenter === undefined) return;
    this.#consul = new ConsulZones(datacenter, consulDns, services, this.#resolver);
  }

  /** Returns undefined if the message gets no response. `earlier`: what the query waited for. */
  respond(message: Buffer, client: QueryClient, earlier?: Pending): Buffer | Pending | undefined {
    const flags = message[2] ?? 0;
    if (message.length < HEADER_BYTES || (flags & FLAG_QR) !== 0) return undefined;
    const query = parseQuery(message);
    const { question, edns } = query;
    if ((flags & OPCODE_MASK) !== 0) return this.#reject(message, RCODE.notImplemented, query);
    if (question === undefined) return this.#reject(message, RCODE.formatError, query);
    const rcode = this.#errorCodeOf(question, edns);
    if (rcode !== undefined) return this.#reject(message, rcode, query);
    if (client.isRateLimited) return truncatedReply(message, query);

    const { clock, clients, counters, onPartial } = this.#context;
    const { name, type } = question;
    const { transport, address, localAddress, rotationOffset: clientOffset } = client;
    const scope = clients.scopeOf(address);
    const request = { name, type, localAddress, address };
    // The native zone's result for a reverse name may expire while the query waits for a node.
    const native =
      earlier?.lookup.kind === 'node'
        ? 'refused'
        : this.#resolver.find(request, clock.now(), scope);
    const consul = native === 'refused' ? this.#consul : undefined;
    const reply =
      consul === undefined || scope === 'denied'
        ? native
        : consul.find(request, clock.now(), scope, earlier);
    if (reply === 'failed' || reply === 'denied')
      return this.#reject(message, RCODE.serverFailure, query);
    if (reply === 'refused') return this.#reject(message, RCODE.refused, query);
    if ('lookup' in reply) return reply;
    const rotationOffset = consul?.nextRotation() ?? clientOffset;
    const options = {
      transport,
      rotationOffset,
      clientOffset,
      serial: this.revision % SERIAL_MODULUS,
    };
    const writer = consul?.domainOf(name).writer ?? this.#writer;
    const { bytes, isPartial } = writer.write(message, question, edns, reply, options);
    counters.countResponse(type, reply.code);
    if (isPartial) counters.countTruncated();
    if (isPartial && transport === 'tcp') onPartial(labelsOf(name).join('.'));
    return bytes;
  }

  #errorCodeOf(question: Question, edns: EdnsOptions | undefined): number | undefined {
    if (edns !== undefined && edns.version > 0) return RCODE.badVersion;
    if (question.class !== CLASS_IN) return RCODE.refused;
    if (question.type === RR_TYPE.axfr || question.type === RR_TYPE.ixfr) return RCODE.refused;
    return this.serving && !this.#context.pauses?.isRecovering ? undefined : RCODE.serverFailure;
  }

  #reject(message: Buffer, code: number, query: ParsedQuery): Buffer {
    this.#context.counters.countResponse(query.question?.type ?? 0, code);
    return emptyReply(message, code, query);
  }
}
