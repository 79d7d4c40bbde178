// A socket that reports a write error only after it has read everything the peer sent.
// An instance may respond and close without reading an upload. A plain socket is destroyed by the
// resulting EPIPE, and the response that waits in the kernel is lost.
/* oxlint-disable no-underscore-dangle -- the documented extension points of a stream */
import { Socket } from 'node:net';

type WriteCallback = (error?: Error | null) => void;

export class UpstreamSocket extends Socket {
  override _write(chunk: unknown, encoding: BufferEncoding, callback: WriteCallback): void {
    super._write(chunk, encoding, this.#deferError(callback));
  }

  override _writev(
    chunks: { chunk: unknown; encoding: BufferEncoding }[],
    callback: WriteCallback,
  ): void {
    super._writev?.(chunks, this.#deferError(callback));
  }

  #deferError(callback: WriteCallback): WriteCallback {
    return (error) => {
      if (error === undefined || error === null || this.readableEnded || this.destroyed) {
        callback(error);
      } else this.once('end', () => callback(error));
    };
  }
}
