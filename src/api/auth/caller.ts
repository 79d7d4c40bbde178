// The protocol-independent context of a call: the node that serves it and the client that made it.
import type { Socket } from 'node:net';
import type { ConnectionLimit } from '../listener/connection-limit.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { CallOptions, RegistryNode } from '../../core/ports/registry-node.ts';
import type { RegisterItem } from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { ApiLimits } from '../listener/limits.ts';
import type { Credentials } from './credentials.ts';
import type { ClientOrigin } from './origin.ts';
import type { RequestMetrics } from '../listener/request-metrics.ts';
import type { UnreadResponses } from '../listener/unread-responses.ts';

export interface CallContext {
  readonly node: RegistryNode;
  readonly clock: Clock;
  readonly limits: ApiLimits;
  /** The limits that the node's listeners share. */
  readonly connections: ConnectionLimit;
  readonly unread: UnreadResponses;
  readonly requests?: RequestMetrics | undefined;
  /** Accepts cluster administration calls from remote hosts while access control is off. */
  readonly allowRemoteAdmin: boolean;
  /** Lets a node join under the name in its node certificate, without `member add`. */
  readonly admitsCertifiedNodes?: boolean;
  /** The domain of the DNS names that xDS clients may use as targets. Default: any. */
  readonly dnsZone?: string | undefined;
  readonly secrets: Secrets;
  readonly registrationGuard: RegistrationGuard;
  /** Collects the settings and metrics of the server process, if the node runs in one. */
  readonly diagnostics?: (caller: Caller) => Promise<MessageOf<'DiagnosticsResponse'>>;
  /** Resolves with the expiry that the peer port then serves. Undefined without TLS. */
  readonly installRenewal?: ((certificate: string) => Promise<number>) | undefined;
}

/** Authorizes what a registration states beyond its own service, which the state machine checks. */
export interface RegistrationGuard {
  /** Whether the item needs `authorize`. It runs for every registration, so it must be cheap. */
  appliesTo(this: void, item: RegisterItem): boolean;
  /** Rejects with AccessError. */
  authorize(context: CallContext, items: readonly RegisterItem[], caller: Caller): Promise<void>;
}

/** Sources of secrets, injected into the API layer. */
export interface Secrets {
  /** Returns cryptographically secure random bytes. */
  random(bytes: number): Uint8Array;
  /**
   * Reads the secret that an operator placed in this node's data directory, or '' if there is none.
   * Presenting this secret proves write access to the directory.
   */
  bootstrapSecret(): Promise<string>;
}

/** The client of one call, before authentication, with the call's deadline and cancellation. */
export interface Caller {
  /** Set for the calls that a backup-only grant may make: SaveSnapshot and ListGrants. */
  readonly acceptsBackupOnly?: true;
  readonly isHttp?: true;
  /** The credentials that the client presented. */
  readonly credentials: Credentials;
  /** The `rollcall-client` header. */
  readonly clientHeader?: string | undefined;
  /** The connection of the call, if it has one. */
  readonly socket?: Socket;
  /** The client's certificate name and address. */
  origin(): ClientOrigin;
  /**
   * Options for operations that the node bounds to a few seconds (writes, linearizable reads). For
   * a unary call they carry no abort signal: creating one per call would cost more than letting a
   * cancelled call finish. A stream passes the signal that it already has.
   */
  readonly shortWaitOptions: CallOptions;
  /**
   * Options for longer waits, with a signal that is aborted when the client cancels or disconnects.
   */
  cancellable(): CallOptions & { readonly signal: AbortSignal };
  /** Whether the client has cancelled or disconnected, or is about to reach its own deadline. */
  hasGivenUp(): boolean;
  /** The socket's remote address and port. */
  peer(): string;
}
