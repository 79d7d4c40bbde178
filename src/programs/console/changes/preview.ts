// What a confirmation dialog shows before a change, and how it then makes the change.

export interface Preview {
  /** Sentences that describe the effect. */
  readonly effect: readonly string[];
  /** What the change affects, each with a detail. */
  readonly rows?: readonly (readonly [name: string, detail: string])[];
  readonly warnings?: readonly string[];
  /** The change would leave a protected service without traffic, or end a share of 0%. */
  readonly needsForce?: boolean;
  /** Resolves with a message for the user. Undefined if there is nothing to change. */
  readonly apply: ((reason: string, force: boolean) => Promise<string>) | undefined;
}

/** Ignores counts, which may never settle in a large service during an incident. */
const essence = ({ rows, warnings, needsForce }: Preview): string =>
  JSON.stringify([rows?.map(([name]) => name), warnings, needsForce]);

export const isSamePreview = (one: Preview, other: Preview): boolean =>
  essence(one) === essence(other);
