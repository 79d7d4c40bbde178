// Tracks the current and stale generations that clients know, for use in writes and heartbeats.
import { type Revision, revision } from '../../src/shared/lib/ids.ts';

/** The generation that a write specifies: none, the newest known, or a replaced one. */
export type GenerationChoice = 'any' | 'current' | 'stale';

/** Only the last two are used. More are kept so that a late, older one is not taken for newer. */
const KEPT = 4;

export class KnownGenerations {
  readonly #known = new Map<string, readonly Revision[]>();

  learn(instanceId: string, generation: Revision): void {
    const known = this.#known.get(instanceId) ?? [];
    if (known.includes(generation)) return;
    const sorted = [...known, generation].toSorted((a, b) => a - b);
    this.#known.set(instanceId, sorted.slice(-KEPT));
  }

  of(instanceId: string, choice: GenerationChoice): Revision {
    const known = this.#known.get(instanceId) ?? [];
    const found = choice === 'any' ? undefined : known.at(choice === 'current' ? -1 : -2);
    return found ?? revision(0);
  }
}
