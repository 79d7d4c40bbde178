// A FIFO of bytes in one buffer. Each byte costs amortized constant time, however small the chunks.

export class ByteQueue {
  #bytes = Buffer.alloc(0);
  #start = 0;
  #end = 0;

  get length(): number {
    return this.#end - this.#start;
  }

  /** Copies the chunk. */
  push(chunk: Buffer): void {
    if (this.#end + chunk.length > this.#bytes.length) {
      const grown = Buffer.allocUnsafe(2 * this.length + chunk.length);
      this.#end = this.#bytes.copy(grown, 0, this.#start, this.#end);
      this.#start = 0;
      this.#bytes = grown;
    }
    this.#end += chunk.copy(this.#bytes, this.#end);
  }

  peek(maxBytes: number): Buffer {
    return this.#bytes.subarray(this.#start, Math.min(this.#end, this.#start + maxBytes));
  }

  drop(bytes: number): void {
    this.#start += bytes;
  }
}
