// A socket that reports a write error only after it has read everything the peer sent.
// An instance may respond and close without reading an upload. A plain socket is destroyed by the
// resulting EPIPE, and the response that waits in the kernel is lost.
/* oxlint-disable no-underscore-dangle -- the documented extension points of a stream */
import { Socket } from 'node:net';
import { errorCode } from '../../shared/lib/errors.ts';

type WriteCallback = (error?: Error | null) => void;

export class UpstreamSocket extends Socket {
  /** A write has consumed the peer's reset, so the end of the input only looks like a FIN. */
  wasReset = false;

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
      if (error) this.wasReset ||= errorCode(error) === 'ECONNRESET';
      if (error === undefined || error === null || this.readableEnded || this.destroyed) {
        callback(error);
      } else this.once('end', () => callback(error));
    };
  }
}
