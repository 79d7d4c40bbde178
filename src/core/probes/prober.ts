// Runs active checks: resolves the host, applies the target rules, probes, and reports the outcome.
import { isIP } from 'node:net';
import type { AddressRange } from '../../shared/net/address/address-range.ts';
import type { Clock } from '../ports/ports.ts';
import type { Probe, ProbeOutcome, Prober } from '../ports/prober.ts';
import { type BodySettings, createBodyRules } from './body-rules.ts';
import { Attempt, type AttemptOutcome } from './attempt.ts';
import { Connector, type Destination } from './connection.ts';
import type { Exchange } from './exchange.ts';
import { ALPN_MISMATCH } from './failure-messages.ts';
import { grpcExchange } from './grpc-check.ts';
import { HostAddresses, type Lookup } from './host-addresses.ts';
import { http2Exchange, httpExchange } from './http-check.ts';
import { nextHop } from './redirects.ts';
import { createTargetRules } from './target-rules.ts';

export interface ProberOptions extends BodySettings {
  readonly clock: Clock;
  readonly lookup: Lookup;
  /** From --check-targets. By default, all but reserved addresses are allowed. */
  readonly checkTargets?: readonly AddressRange[] | undefined;
  /**
   * True if all listeners of this node are on loopback. If false, loopback targets are denied by
   * default, even if the members advertise loopback addresses.
   */
  readonly isLocal: boolean;
  /** Identifies checks to the operators of the probed servers. */
  readonly userAgent: string;
}

type HttpExchange = typeof httpExchange;

/** The maximum number of addresses tried per host name. */
const MAX_ADDRESSES = 4;

export function createProber(options: ProberOptions): Prober {
  const { clock, userAgent } = options;
  const hosts = new HostAddresses(clock, options.lookup);
  const connector = new Connector(clock);
  const denyReason = createTargetRules(options.checkTargets);
  const keptBody = createBodyRules(options);
  return {
    probe(probe) {
      const startMs = clock.now();
      return followRedirects(probe, (hop) => send(hop, startMs));
    },
  };

  /** All requests of a probe share `startMs`, and therefore one timeout. */
  async function send(probe: Probe, startMs: number): Promise<AttemptOutcome> {
    const outcome = await run(probe, startMs, httpExchange);
    // HTTP/2 is only a fallback: if ALPN offered both protocols, every server that supports both
    // would be checked over HTTP/2.
    const needsHttp2 = probe.target.kind === 'http' && outcome.output === ALPN_MISMATCH;
    return needsHttp2 ? run(probe, startMs, http2Exchange) : outcome;
  }

  async function run(probe: Probe, startMs: number, http: HttpExchange): Promise<AttemptOutcome> {
    const { host, timeoutMs } = probe;
    const loopback = probe.loopback && options.isLocal;
    const attempt = new Attempt(clock, timeoutMs, startMs);
    const connect = (addresses: readonly string[]): void => {
      const usable = addresses.filter((address) => denyReason(address, loopback) === undefined);
      const [first = ''] = addresses;
      if (usable.length === 0) attempt.reject(denyReason(first, loopback) ?? 'name not found');
      else attempt.begin((leftMs) => exchange(probe, usable.slice(0, MAX_ADDRESSES), leftMs, http));
    };
    if (isIP(host) !== 0) connect([host]);
    else hosts.find(host).then(connect, (error: unknown) => attempt.fail(error));
    const outcome = await attempt.outcome;
    if (!outcome.reached) hosts.evict(host);
    if (outcome.body === undefined) return outcome;
    return { ...outcome, body: keptBody(outcome.body, attempt.address, probe) || undefined };
  }

  function exchange(
    probe: Probe,
    addresses: readonly string[],
    timeoutMs: number,
    http: HttpExchange,
  ): Exchange {
    const { host, port, target } = probe;
    const destination: Destination = { addresses, host, port: target.port || port, timeoutMs };
    switch (target.kind) {
      case 'http':
        return http(connector, destination, target, userAgent);
      case 'tcp':
        return tcpExchange(connector, destination);
      case 'grpc':
        return grpcExchange(connector, destination, target, userAgent);
    }
  }
}

/** `send` applies the target rules, so they cover every hop. */
async function followRedirects(
  first: Probe,
  send: (probe: Probe) => Promise<AttemptOutcome>,
): Promise<ProbeOutcome> {
  let probe = first;
  let origin: string | undefined;
  for (let followed = 0; ; followed++) {
    const { redirect, ...outcome } = await send(probe);
    const { target } = probe;
    if (redirect === undefined || target.kind !== 'http') {
      if (origin === undefined) return outcome;
      // The instance itself has responded, even if the last hop is unreachable. The body is
      // dropped, because it may be that of another server.
      return {
        result: outcome.result,
        output: `${outcome.output}, after a redirect to ${origin}`,
        reached: true,
      };
    }
    if (followed === target.maxRedirects) {
      return { ...outcome, output: `${outcome.output}, too many redirects (limit ${followed})` };
    }
    const next = nextHop(probe, target, redirect);
    if (next.kind === 'invalid')
      return { ...outcome, output: `${outcome.output}, but ${next.problem}` };
    ({ probe, origin } = next);
  }
}

/** A TCP check passes when the connection is established. */
function tcpExchange(connector: Connector, destination: Destination): Exchange {
  const connection = connector.open(destination);
  return {
    socket: connection.socket,
    start: (sink) =>
      connection.whenEstablished(() => sink.responded(true, 'connected'), sink.failed),
    finish: () => connection.finish(0),
  };
}
