// A gRPC transport under test that records its handler calls and log lines.
import { pino } from 'pino';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import type { PeerFrame, Rejection } from '../../../../src/core/ports/peer-protocol.ts';
import type { PeerTransport } from '../../../../src/core/ports/ports.ts';
import { createGrpcPeerTransport } from '../../../../src/core/transport/grpc-peer-transport.ts';
import type { PeerTransportLimits } from '../../../../src/core/transport/limits.ts';
import type { NodeTls } from '../../../../src/shared/net/tls/acceptor.ts';
import { sampleHello } from '../../../support/peer-frames.ts';
import { pollUntil } from '../../../support/poll.ts';
import { freeAddress } from '../../../support/free-ports.ts';

/** Long, so that a busy machine does not make a peer look dead. Timeout tests override it. */
const HEARTBEAT_MS = 5000;

export interface TransportEndpoint extends AsyncDisposable {
  readonly transport: PeerTransport;
  /** `connected n2`, `broken n2`, `gone n2`, `refused n2 <reason>`, in order. */
  readonly events: string[];
  /** How the dial ended, for each `gone` event. */
  readonly goneDials: readonly string[];
  readonly received: { readonly from: string; readonly frame: PeerFrame }[];
  /** Messages logged, with their fields. */
  readonly log: { readonly msg: string; readonly [field: string]: unknown }[];
  /** Dials the named peers at the given addresses. */
  dial(peers: Readonly<Record<string, string>>): void;
  /** Dials one peer and waits for the first stream to it. */
  connect(peer: string, address: string): Promise<void>;
  count(event: string): number;
}

interface EndpointOptions extends Partial<PeerTransportLimits> {
  readonly heartbeatMs?: number;
  readonly tls?: NodeTls;
}

export async function startEndpoint(
  id: string,
  options: EndpointOptions = {},
  admit: () => Rejection | undefined = () => undefined,
  listen?: string,
): Promise<TransportEndpoint> {
  const { heartbeatMs = HEARTBEAT_MS, tls, ...limits } = options;
  const log: { msg: string }[] = [];
  const transport = createGrpcPeerTransport({
    listen: listen ?? (await freeAddress()),
    self: nodeId(id),
    log: pino({ level: 'info' }, { write: (line) => void log.push(JSON.parse(line)) }),
    clock: systemClock,
    heartbeatMs,
    random: seededRandom(7),
    limits,
    tls,
  });
  const events: string[] = [];
  const goneDials: string[] = [];
  const received: { from: string; frame: PeerFrame }[] = [];
  await transport.start({
    admit,
    hello: () => sampleHello(id, id),
    onFrames: (from, frames) => {
      for (const frame of frames) received.push({ from, frame });
    },
    onConnected: (peer) => void events.push(`connected ${peer}`),
    onBroken: (peer) => void events.push(`broken ${peer}`),
    onUnreachable(peer, dial) {
      events.push(`gone ${peer}`);
      goneDials.push(dial);
    },
    onRejected: (peer, { reason }) => void events.push(`refused ${peer} ${reason}`),
  });
  const endpoint: TransportEndpoint = {
    transport,
    events,
    goneDials,
    received,
    log,
    dial: (peers) =>
      transport.connect(
        Object.entries(peers).map(([peer, address]) => ({ nodeId: nodeId(peer), address })),
      ),
    connect(peer, address) {
      endpoint.dial({ [peer]: address });
      return until(`the stream to ${peer}`, () => endpoint.count(`connected ${peer}`) === 1);
    },
    count: (event) => events.filter((other) => other === event).length,
    [Symbol.asyncDispose]: () => transport.stop(),
  };
  return endpoint;
}

export const until = (what: string, condition: () => boolean, timeoutMs = 10_000): Promise<void> =>
  pollUntil(condition, { what, timeoutMs, everyMs: 1 });

/** A small frame that carries a number. */
export const numbered = (id: number): PeerFrame => ({
  kind: 'lastHeartbeatRequest',
  id,
  namespace: 'default',
  instanceId: 'payments-1',
});
