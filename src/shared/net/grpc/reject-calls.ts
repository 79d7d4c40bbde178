// Handles a rejected connection: fails its calls with the reason, then closes it.
import type { Socket } from 'node:net';
import { ServerConnection, type ServerLimits } from '../http2/server-connection.ts';
import { failureFields } from './response-headers.ts';
import type { Rejection } from './stack.ts';

const LIMITS: ServerLimits = {
  streams: 100,
  headerBytes: 65_536,
  windowBytes: 65_535,
  floodLimits: { burst: 100, perSecond: 0 },
};

export function rejectCalls({
  failure,
  http1Response,
  timeoutMs,
}: Rejection): (socket: Socket) => void {
  const fields = failureFields(failure, false);
  return (socket) => {
    const connection = new ServerConnection(socket, {
      limits: LIMITS,
      now: () => 0,
      onStream: (stream) => {
        stream.writeHeaders(fields, true);
        // Deferred, so that calls that arrived together with this one get a response too.
        setImmediate(() => connection.shutdown());
      },
      http1Response,
    });
    socket.setTimeout(timeoutMs, () => socket.destroy());
  };
}
