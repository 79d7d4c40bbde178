// The start and the end of a check's output. Plugins print their summary first, and scripts their
// error last.

const GAP = ' … ';

export class OutputExcerpt {
  readonly #maxBytes: number;
  readonly #headBytes: number;
  #kept = Buffer.alloc(0);
  #hasGap = false;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
    this.#headBytes = Math.floor(maxBytes / 2);
  }

  add(chunk: Buffer): this {
    const all = Buffer.concat([this.#kept, chunk]);
    const excess = Math.max(0, all.length - this.#maxBytes);
    this.#hasGap ||= excess > 0;
    this.#kept = Buffer.concat([
      all.subarray(0, this.#headBytes),
      all.subarray(this.#headBytes + excess),
    ]);
    return this;
  }

  text(): string {
    if (!this.#hasGap) return this.#kept.toString();
    const head = this.#kept.toString('utf8', 0, this.#headBytes - Buffer.byteLength(GAP));
    const tail = this.#kept.toString('utf8', this.#headBytes);
    // Drops a split character, and a split word, which could be a token without its prefix.
    return head.replace(/\uFFFD$/, '') + GAP + tail.replace(/^[\w\uFFFD-]{0,64}/, '');
  }
}
