// The stages of every action: the preview that the user confirms, and the outcome of applying it.

export interface Action {
  /** The label of the button. */
  readonly name: string;
  /** Reads the current state from the registry. Runs again on confirmation. */
  readonly preview: () => Promise<Preview>;
  readonly hasReason?: boolean;
  readonly isDestructive?: boolean;
}

export interface Confirmation {
  readonly reason: string;
  readonly force: boolean;
  readonly onProgress: (text: string) => void;
}

export interface Preview {
  /** Sentences that describe the effect. */
  readonly effect: readonly string[];
  /** What the change affects, each with a detail. */
  readonly rows?: readonly (readonly [name: string, detail: string])[];
  readonly warnings?: readonly string[];
  /** What Force would permit. If there is any, the registry rejects the change without it. */
  readonly overrides?: readonly string[];
  /**
   * Undefined if there is nothing to change. Rejects with an `ApiError` if nothing was applied.
   * After any other error, the outcome is unknown.
   */
  readonly apply: ((confirmation: Confirmation) => Promise<Outcome>) | undefined;
}

export interface Outcome {
  /** `incomplete`: applied only in part, or watchers have not acknowledged it. */
  readonly kind: 'done' | 'incomplete' | 'unknown';
  readonly text: string;
  readonly warnings?: readonly string[];
  readonly undo?: Action | undefined;
}

/** A number of instances in a sentence, as opposed to a percentage or a part of a name. */
const COUNT = /(?<![\w.:,-])\d[\d,]*(?= (?:of|healthy|instances)\b)/g;
/** The counts of a large service may never settle, so they may differ by this fraction. */
const COUNT_TOLERANCE = 0.1;

const textOf = ({ effect, rows, warnings, overrides }: Omit<Preview, 'apply'>): string =>
  JSON.stringify([effect, rows, warnings, overrides]);

const countsIn = (text: string): readonly number[] =>
  Array.from(text.matchAll(COUNT), ([digits]) => Number(digits.replaceAll(',', '')));

/** Compares all that the user has read, so that no part of a preview can change unnoticed. */
export function isSamePreview(
  shown: Omit<Preview, 'apply'>,
  current: Omit<Preview, 'apply'>,
): boolean {
  const [before, after] = [textOf(shown), textOf(current)];
  const counts = countsIn(after);
  return (
    before.replaceAll(COUNT, '#') === after.replaceAll(COUNT, '#') &&
    countsIn(before).every(
      (count, at) => Math.abs(count - (counts[at] ?? 0)) <= COUNT_TOLERANCE * count,
    )
  );
}
