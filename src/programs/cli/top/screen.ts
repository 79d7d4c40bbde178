// A full-screen terminal view: draws whole frames, reads single key presses and restores the
// terminal on close.
import { emitKeypressEvents, type Key } from 'node:readline';

export interface Screen {
  readonly columns: number;
  readonly rows: number;
  /** Replaces the current frame. */
  draw(lines: readonly string[]): void;
  /** Restores the terminal. */
  close(): void;
}

export interface ScreenEvents {
  /** `name` is the node:readline key name, and `text` the typed character. */
  key(name: string, text: string): void;
  resized(): void;
}

const ENTER_ALT_SCREEN = '\u001b[?1049h\u001b[?25l';
const LEAVE_ALT_SCREEN = '\u001b[?25h\u001b[?1049l';
const HOME = '\u001b[H';
const ERASE_LINE = '\u001b[K';
const ERASE_BELOW = '\u001b[J';

/** Returns undefined unless both stdin and stdout are terminals. */
export function openScreen(events: ScreenEvents): Screen | undefined {
  const { stdin, stdout } = process;
  if (!stdin.isTTY || !stdout.isTTY) return undefined;
  const onKey = (text: string | undefined, { name = '', ctrl }: Key): void => {
    // In raw mode, the terminal does not turn Ctrl-C into SIGINT.
    if (ctrl === true && name === 'c') process.kill(process.pid, 'SIGINT');
    else events.key(name, ctrl === true ? '' : (text ?? ''));
  };
  const onResize = (): void => events.resized();
  const close = (): void => {
    process.off('exit', close);
    stdin.off('keypress', onKey).setRawMode(false).pause();
    stdout.off('resize', onResize).write(LEAVE_ALT_SCREEN);
  };
  emitKeypressEvents(stdin);
  stdin.on('keypress', onKey).setRawMode(true).resume();
  stdout.on('resize', onResize).write(ENTER_ALT_SCREEN);
  process.on('exit', close);
  return {
    get columns() {
      return stdout.columns;
    },
    get rows() {
      return stdout.rows;
    },
    draw(lines) {
      const shown = lines.slice(0, stdout.rows);
      stdout.write(HOME + shown.join(`${ERASE_LINE}\r\n`) + ERASE_LINE + ERASE_BELOW);
    },
    close,
  };
}
