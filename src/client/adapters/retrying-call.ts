// A gRPC call that is replayed on another instance if it fails with UNAVAILABLE before any response
// headers, as in gRFC A6.
import { type Metadata, status } from '@grpc/grpc-js';
import type { ChannelCall } from './pending-call.ts';

type Operation = (call: ChannelCall) => void;

/** A call that has sent more is not kept for retries. */
const MAX_RETAINED_BYTES = 1024 * 1024;
const MESSAGE_OVERHEAD_BYTES = 128;

/** `next` creates the call for a retry, or returns undefined if none is allowed. */
export function retryingCall(first: ChannelCall, next: () => ChannelCall | undefined): ChannelCall {
  let current = first;
  /** Undefined once the call can no longer be retried. */
  let history: Operation[] | undefined = [];
  let retainedBytes = 0;
  const run = (operation: Operation): void => {
    history?.push(operation);
    operation(current);
  };
  /** grpc-js accepts one write at a time. */
  let writes = Promise.resolve();
  const write = (send: (call: ChannelCall, done: () => void) => void): void =>
    run((call) => {
      writes = writes.then(() => new Promise((done) => send(call, done)));
    });
  return {
    start: (metadata, listener) =>
      run((call) =>
        call.start(metadata.clone(), {
          onReceiveMetadata(head: Metadata) {
            history = undefined;
            listener.onReceiveMetadata(head);
          },
          onReceiveMessage: (message) => listener.onReceiveMessage(message),
          onReceiveStatus(end) {
            const retry = history && end.code === status.UNAVAILABLE ? next() : undefined;
            if (retry === undefined) return listener.onReceiveStatus(end);
            current = retry;
            writes = Promise.resolve();
            for (const operation of history?.slice() ?? []) operation(retry);
          },
        }),
      ),
    sendMessageWithContext(context, message) {
      retainedBytes += message.length + MESSAGE_OVERHEAD_BYTES;
      if (retainedBytes > MAX_RETAINED_BYTES) history = undefined;
      let { callback } = context;
      write((call, done) => {
        const onWritten = (): void => {
          callback?.();
          callback = undefined;
          done();
        };
        call.sendMessageWithContext({ ...context, callback: onWritten }, message);
      });
    },
    cancelWithStatus(code, details) {
      history = undefined;
      current.cancelWithStatus(code, details);
    },
    startRead: () => run((call) => call.startRead()),
    halfClose: () => write((call) => call.halfClose()),
    setCredentials: (credentials) => run((call) => call.setCredentials(credentials)),
    getPeer: () => current.getPeer(),
    getCallNumber: () => current.getCallNumber(),
    getAuthContext: () => current.getAuthContext(),
  };
}
