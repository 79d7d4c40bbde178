// IPC messages between `rollcall dev` and its nodes. A node also detects that its parent has
// exited, for any reason, when the channel closes.

/** Sent once, when the node is ready to serve requests. */
export interface ReadyNotice {
  readonly kind: 'ready';
  readonly clientAddress: string;
  readonly peerAddress: string;
  /** Undefined if the HTTP listener is disabled. */
  readonly httpAddress: string | undefined;
}

export function isReadyNotice(message: unknown): message is ReadyNotice {
  return typeof message === 'object' && message !== null && 'kind' in message
    ? message.kind === 'ready'
    : false;
}
