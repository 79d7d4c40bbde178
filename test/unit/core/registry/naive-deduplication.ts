// Reference model of the deduplication table (G4), following docs/design/storage.md, docs/design/security.md: a list with
// linear search.
import type { ApplyResult, Command } from '../../../../src/core/registry/index.ts';

/** Which requests match an entry: all, those of the same grant, or those with the same content. */
type Scope = 'all' | 'grant' | 'content';

export interface NaiveDeduplicationEntry {
  readonly key: string;
  readonly scope: Scope;
  readonly grant: number | undefined;
  readonly fingerprint: string;
  readonly result: ApplyResult;
  /** The service of an instance named only by id. */
  readonly service: string | undefined;
  readonly team: string;
  readonly timeMs: number;
}

type NewEntry = Pick<NaiveDeduplicationEntry, 'result' | 'service' | 'team' | 'timeMs'> & {
  readonly level: number;
};

const keyOf = ({ header, body }: Command): string => `${body.kind} ${header.requestId}`;

export class NaiveDeduplicationTable {
  readonly #capacity: number;
  readonly #windowMs: number;
  #all: NaiveDeduplicationEntry[] = [];

  constructor(capacity: number, windowMs: number) {
    this.#capacity = capacity;
    this.#windowMs = windowMs;
  }

  /**
   * Returns the principal's own entry, that of a write that was already applied, or one from before
   * access control that the principal can see.
   */
  find(
    command: Command,
    nowMs: number,
    level: number,
    canSee: (entry: NaiveDeduplicationEntry) => boolean,
  ): NaiveDeduplicationEntry | undefined {
    this.#all = this.#all.filter(({ timeMs }) => nowMs - timeMs < this.#windowMs);
    const { grant } = command.header;
    const isSame = ({ fingerprint }: NaiveDeduplicationEntry): boolean =>
      fingerprint === command.fingerprint;
    const isEarlier = (one: NaiveDeduplicationEntry): boolean =>
      level >= 21 && one.grant === undefined && canSee(one);
    const known = [
      this.#lookup(command, 'all'),
      this.#lookup(command, 'grant', (one) => one.grant === grant),
      this.#lookup(command, 'content', isSame),
    ];
    return known.find(
      (one) =>
        one !== undefined &&
        (one.grant === grant || (isSame(one) && (tookEffect(one.result, level) || isEarlier(one)))),
    );
  }

  add(command: Command, { level, ...fields }: NewEntry): void {
    const { grant } = command.header;
    const scopes: Scope[] = [];
    if (this.#lookup(command, 'all') === undefined) scopes.push('all');
    else {
      if (grant !== undefined) scopes.push('grant');
      if (level >= 7 && tookEffect(fields.result, level)) scopes.push('content');
    }
    const { fingerprint } = command;
    for (const scope of scopes) {
      this.#all.push({ key: keyOf(command), scope, grant, fingerprint, ...fields });
      if (this.#all.length > this.#capacity) this.#evict();
    }
  }

  /** Evicts from the largest team. A tie goes to that of the oldest entry, then to the first name. */
  #evict(): void {
    const teams = this.#all.map(({ team }) => team);
    const sizeOf = (name: string): number => teams.filter((team) => team === name).length;
    const names = [teams[0] ?? '', ...[...new Set(teams)].toSorted()];
    const max = Math.max(...names.map(sizeOf));
    this.#all.splice(teams.indexOf(names.find((name) => sizeOf(name) === max) ?? ''), 1);
  }

  #lookup(
    command: Command,
    scope: Scope,
    matches: (entry: NaiveDeduplicationEntry) => boolean = () => true,
  ): NaiveDeduplicationEntry | undefined {
    const key = keyOf(command);
    return this.#all.find((one) => one.key === key && one.scope === scope && matches(one));
  }
}

/** Whether the write took effect, so that no principal's retry may reapply it. */
function tookEffect(result: ApplyResult, level: number): boolean {
  if (result.kind === 'granted') return level >= 7;
  if (result.kind === 'revoked') return level >= 7 && result.existed;
  const { kind } = result;
  return (
    kind === 'registered' || kind === 'statusSet' || (kind === 'deregistered' && result.existed)
  );
}
