// The contract between a client connection and its current exchange.
import type { Socket } from 'node:net';
import type { MessageParser } from './parser.ts';
import type { OwnConnections } from './pool.ts';

/** The client connection, as an exchange sees it. */
export interface Downstream {
  readonly socket: Socket;
  readonly upstreams: OwnConnections;
  readonly address: string;
  readonly parser: MessageParser;
  /** The proxy is shutting down, so the connection closes after this response. */
  readonly isDraining: boolean;
  /** Calls `Exchange.advance`, and acts on its result. */
  readonly advance: () => void;
  /** Stops reading HTTP from the socket. */
  detach(): void;
}

/** What the client connection does next. */
export type Progress = 'pending' | 'keep-alive' | 'close' | 'reset' | 'tunnel';
