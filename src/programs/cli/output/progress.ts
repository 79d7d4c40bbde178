// The progress line of a long command. It appears after a second, is redrawn in place, and is erased
// before any other output, so a command leaves the same text on a terminal as in a pipe.
import { printable } from '../../../shared/text/printable.ts';

/** A running step of a command. Disposing ends it. */
export interface Progress extends Disposable {
  /** Sets the text after the label, such as "3 of 10". */
  update(detail: string): void;
}

interface Terminal {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

const DELAY_MS = 1000;
const REDRAW_MS = 250;
const ERASE_LINE = '\r\u001b[K';

export class ProgressLine {
  readonly #terminal: Terminal;
  /** The running steps. The innermost, which is the last, is shown. */
  readonly #steps: { text: string }[] = [];
  #timer: NodeJS.Timeout | undefined;
  #isDrawn = false;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  start(label: string): Progress {
    const step = { text: label };
    if (this.#steps.push(step) === 1 && this.#terminal.isTTY === true) {
      const startMs = performance.now();
      this.#timer = setInterval(() => this.#draw(performance.now() - startMs), REDRAW_MS).unref();
    }
    return {
      update(detail) {
        step.text = `${label}: ${detail}`;
      },
      [Symbol.dispose]: () => {
        this.#steps.splice(this.#steps.indexOf(step), 1);
        if (this.#steps.length > 0) return;
        clearInterval(this.#timer);
        this.erase();
      },
    };
  }

  erase(): void {
    if (this.#isDrawn) this.#terminal.write(ERASE_LINE);
    this.#isDrawn = false;
  }

  #draw(elapsedMs: number): void {
    if (elapsedMs < DELAY_MS) return;
    const text = `${printable(this.#steps.at(-1)?.text ?? '')} (${Math.floor(elapsedMs / 1000)} s)`;
    // A line that wraps could not be erased.
    this.#terminal.write(ERASE_LINE + text.slice(0, (this.#terminal.columns || 80) - 1));
    this.#isDrawn = true;
  }
}
