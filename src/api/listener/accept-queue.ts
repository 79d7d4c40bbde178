// Measures the wait in a server's accept queue, which Node does not expose. Node takes one connection
// per event loop iteration, so an iteration without one proves that the queue is empty. While it is
// not, the server connects to itself: accepting that marker ends the wait of all earlier connections.
import { connect, type Server, type Socket } from 'node:net';
import type { InputWaitMeter } from '../../shared/scheduling/input-wait-meter.ts';

const MARKER_AFTER_MS = 200;
/** The lowest common kernel limit. A queue of this length may have dropped connections. */
const FULL_QUEUE = 128;
/** More than the HTTP/2 settings, which a client gets even if it has given up. */
const MIN_RESPONSE_BYTES = 80;
/** A connection that stays open for longer was not abandoned in this queue. */
const CLOSE_ITERATIONS = 16;

export function monitorAcceptQueue(server: Server, meter: InputWaitMeter): void {
  /** The connections since the queue was last empty. */
  let accepted = 0;
  let waitMs = 0;
  let marker: { readonly socket: Socket; readonly sentAfter: number } | undefined;
  /** A client that was not served connects again, so its wait lasts until the queue is empty. */
  let hasLostClient = false;
  const dropMarker = (): void => {
    marker?.socket.destroy();
    marker = undefined;
  };
  const afterIteration = (acceptedBefore: number): void => {
    if (accepted === acceptedBefore) {
      accepted = 0;
      dropMarker();
    } else setImmediate(afterIteration, accepted);
    waitMs = meter.recordQueue(server, accepted > 0);
  };
  server.on('tlsClientError', () => (hasLostClient = true));
  server.on('connection', (socket: Socket) => {
    if (accepted++ === 0) {
      hasLostClient = false;
      setImmediate(afterIteration, 0);
    }
    if (hasLostClient || waitMs < MARKER_AFTER_MS) return;
    const position = accepted;
    socket.once('close', () => {
      if (accepted - position > CLOSE_ITERATIONS) return;
      hasLostClient ||= socket.bytesRead > 0 && socket.bytesWritten < MIN_RESPONSE_BYTES;
    });
    if (marker === undefined) {
      const { localAddress: host, localPort: port } = socket;
      if (host === undefined || port === undefined) return;
      // If the marker fails, the wait counts until the queue is empty.
      marker = { socket: connect(port, host).on('error', () => undefined), sentAfter: accepted };
    } else if (accepted - marker.sentAfter >= FULL_QUEUE) {
      hasLostClient = true;
    } else if (isPeerOf(socket, marker.socket)) {
      dropMarker();
      waitMs = meter.recordQueue(server, false);
    }
  });
}

const isPeerOf = ({ remoteAddress, remotePort }: Socket, client: Socket): boolean =>
  remotePort !== undefined &&
  remotePort === client.localPort &&
  remoteAddress === client.localAddress;
