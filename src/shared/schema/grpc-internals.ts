// Hooks into private members of grpc-js, for behavior that it has no option for. Each hook checks
// that the member exists, so a grpc-js release without the member only disables the hook and does
// not break the client.
import type { Socket } from 'node:net';
import type { ChannelCredentials } from '@grpc/grpc-js';

/** Creates the connections of a channel. */
interface Connector {
  /** Called before the socket is created. */
  waitForReady(): Promise<void>;
  connect(socket: Socket): Promise<{ readonly socket: Socket }>;
}
type MakeConnector = (...parts: unknown[]) => Connector;

/**
 * Unrefs connections made with these credentials, so that even an open stream does not keep the
 * process alive. No effect if grpc-js lacks the private member. Returns the same credentials.
 */
export function unrefConnections(credentials: ChannelCredentials): ChannelCredentials {
  return withConnector(credentials, (connector) => {
    const connect = connector.connect.bind(connector);
    connector.connect = async (socket) => {
      const connected = await connect(socket);
      // An HTTP/2 session refs its socket again for each stream, so disable ref().
      connected.socket.unref().ref = () => connected.socket;
      return connected;
    };
  });
}

/**
 * Blocks new connections and destroys pending ones once `signal` is aborted. Otherwise, if a
 * channel is closed after its first connection attempt was refused, grpc-js still retries a second
 * later and opens an unused connection. No effect if grpc-js lacks the private member. Returns the
 * same credentials.
 */
export function connectUntil(
  signal: AbortSignal,
  credentials: ChannelCredentials,
): ChannelCredentials {
  return withConnector(credentials, (connector) => {
    const waitForReady = connector.waitForReady.bind(connector);
    const connect = connector.connect.bind(connector);
    connector.waitForReady = async () => {
      signal.throwIfAborted();
      await waitForReady();
    };
    connector.connect = async (socket) => {
      signal.throwIfAborted();
      const end = (): void => void socket.destroy();
      signal.addEventListener('abort', end);
      try {
        return await connect(socket);
      } finally {
        signal.removeEventListener('abort', end);
      }
    };
  });
}

function withConnector(
  credentials: ChannelCredentials,
  change: (connector: Connector) => void,
): ChannelCredentials {
  const name = '_createSecureConnector';
  const make = privateMember(credentials, name);
  if (typeof make !== 'function') return credentials;
  const patched: MakeConnector = (...parts) => {
    const connector = (make as MakeConnector).apply(credentials, parts);
    change(connector);
    return connector;
  };
  return Object.assign(credentials, { [name]: patched });
}

function privateMember(owner: unknown, name: string): unknown {
  return (owner as Readonly<Record<string, unknown>> | undefined)?.[name];
}
