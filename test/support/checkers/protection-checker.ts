// Checks G27: recomputes from scratch which instances each service must use, and compares that with
// what clients see. Follows docs/guides/protection.md and shares no code with the registry. Covers
// one namespace whose instances fail as candidate-model.ts describes.
import { isRuledOut, type ModelCandidate } from './candidate-model.ts';
import { type DefinedState, type ModelInstance, resolveAll } from './definition-checker.ts';

/** What the checker has observed of a failed instance. */
interface ModelFailure extends ModelCandidate {
  /** Nothing else, such as maintenance, keeps it out of rotation. */
  readonly isOnlyCause: boolean;
}

export interface ProtectedState extends DefinedState {
  readonly nowMs: number;
  /** The result of `resolveAll` for this state. */
  readonly resolved: readonly ModelInstance[];
  readonly failures: ReadonlyMap<string, ModelFailure>;
  /** The failed instances that have recovered in this command. */
  readonly recovered: readonly ModelCandidate[];
}

interface Incident {
  readonly sinceMs: number;
  recoveredMs: number | undefined;
}

const serving = (instances: readonly ModelInstance[], name: string): readonly ModelInstance[] =>
  instances.filter(({ serviceName, status }) => serviceName === name && status === 'healthy');
const idsOf = (instances: readonly ModelInstance[]): string =>
  instances
    .map(({ instanceId }) => instanceId)
    .toSorted()
    .join(' ');
const originalOf = ({ copyOf, instanceId }: ModelInstance): string => copyOf || instanceId;

const hasRefused = ({ probes }: ModelCandidate): boolean => probes.includes('refuses');
const accepts = (one: ModelCandidate | undefined): boolean => one?.probes.at(-1) === 'accepts';
const mayAccept = (one: ModelCandidate): boolean => accepts(one) || one.probes.length === 0;

const failuresOf = (
  { failures }: ProtectedState,
  instances: readonly ModelInstance[],
): readonly ModelCandidate[] =>
  [...new Set(instances.map(originalOf))].flatMap((id) => failures.get(id) ?? []);

/** Without a connection, an instance needs a second failed one, now or when it was extended. */
const isLone = (used: readonly ModelCandidate[]): boolean =>
  used.length === 1 && used.every(({ needsProbe, isExtended }) => needsProbe && !isExtended);

/** Follows one protected service. Call `check` after every command and its follow-up entries. */
export class ProtectionChecker {
  /** How often each situation was seen, so that a test can show that it was reached. */
  readonly seen = { lastResort: 0, recovery: 0, timeLimit: 0, outranked: 0, extended: 0, lone: 0 };
  readonly #name: string;
  readonly #ttlMs: number;
  readonly #limitMs: number;
  #incident: Incident | undefined;
  #endedMs = -1;
  /** The last time at which the service had no instance to use, not even a failed one. */
  #emptyMs: number | undefined;

  constructor(name: string, ttlMs: number, limitMs: number) {
    this.#name = name;
    this.#ttlMs = ttlMs;
    this.#limitMs = limitMs;
  }

  /** Returns a description of the violation, if there is one. */
  check(state: ProtectedState): string | undefined {
    const actual = serving(state.seen, this.#name);
    const healthy = serving(state.resolved, this.#name);
    if (actual.length + healthy.length === 0 && this.#mayStayEmpty(state)) return undefined;
    const expected =
      healthy.length > 0 ? this.#withHealthy(state, healthy, actual) : this.#withoutHealthy(state);
    this.#emptyMs = expected.length === 0 ? state.nowMs : undefined;
    if (idsOf(actual) === idsOf(expected)) return undefined;
    return `${this.#name} uses [${idsOf(actual)}] instead of [${idsOf(expected)}] at ${state.nowMs} ms`;
  }

  /** Whether a failure of that time belongs to the last resort, or could still start one. */
  isCurrent(atMs: number, nowMs: number): boolean {
    return atMs > this.#endedMs && atMs + this.#ttlMs >= (this.#incident?.sinceMs ?? nowMs);
  }

  /**
   * Only a change starts a last resort, and time alone does not. That matters when a candidate's
   * window ends, and the split of its service would then give a share to another candidate.
   */
  #mayStayEmpty(state: ProtectedState): boolean {
    return this.#emptyMs !== undefined && this.#withFailed(state, this.#emptyMs).length === 0;
  }

  #withoutHealthy(state: ProtectedState): readonly ModelInstance[] {
    const { nowMs, failures } = state;
    if (this.#incident !== undefined && nowMs >= this.#incident.sinceMs + this.#limitMs) {
      this.seen.timeLimit++;
      this.#incident = undefined;
      this.#endedMs = nowMs;
    }
    const sinceMs = this.#incident?.sinceMs ?? nowMs;
    const expected = this.#withFailed(state, sinceMs);
    const isNew = expected.some(
      (one) => (failures.get(originalOf(one))?.atMs ?? 0) > this.#endedMs,
    );
    const isInUse = expected.length > 0 && (this.#incident !== undefined || isNew);
    this.#incident = isInUse ? { sinceMs, recoveredMs: undefined } : undefined;
    if (!isInUse) return [];
    this.#endedMs = -1;
    this.seen.lastResort++;
    return expected;
  }

  /** Failed instances may stay beside healthy ones only within one TTL of the first recovery. */
  #withHealthy(
    state: ProtectedState,
    healthy: readonly ModelInstance[],
    actual: readonly ModelInstance[],
  ): readonly ModelInstance[] {
    const incident = this.#incident;
    if (incident && state.recovered.some((one) => this.#isCandidate(one, incident.sinceMs)))
      incident.recoveredMs ??= state.nowMs;
    const { sinceMs = 0, recoveredMs = Number.NEGATIVE_INFINITY } = incident ?? {};
    const isOverLimit = incident !== undefined && state.nowMs >= sinceMs + this.#limitMs;
    if (isOverLimit) this.#endedMs = state.nowMs;
    const mayRecover = state.nowMs < recoveredMs + this.#ttlMs && !isOverLimit;
    if (mayRecover && idsOf(actual) !== idsOf(healthy)) {
      this.seen.recovery++;
      return this.#withFailed(state, sinceMs, (one) => !hasRefused(one));
    }
    this.#incident = undefined;
    return healthy;
  }

  #isCandidate(failure: ModelCandidate, sinceMs: number): boolean {
    const forMs = failure.isExtended ? this.#limitMs : this.#ttlMs;
    return !isRuledOut(failure) && failure.atMs + forMs >= sinceMs;
  }

  #withFailed(
    state: ProtectedState,
    sinceMs: number,
    isAllowed: (failure: ModelCandidate) => boolean = () => true,
  ): readonly ModelInstance[] {
    if (state.failures.size === 0) return serving(state.resolved, this.#name);
    const using = (isUsed: typeof isAllowed): readonly ModelInstance[] => {
      const registered = state.registered.map((one) => {
        const failure = state.failures.get(one.instanceId);
        const isCandidate = failure?.isOnlyCause === true && this.#isCandidate(failure, sinceMs);
        const isProven = isCandidate && (!failure.needsProbe || mayAccept(failure));
        return isProven && isUsed(failure) ? { ...one, status: 'healthy' } : one;
      });
      return serving(resolveAll(state.definitions, registered), this.#name);
    };
    const all = using(isAllowed);
    const best = using(mayAccept);
    const inUse = failuresOf(state, best);
    if (!inUse.some(accepts) || isLone(inUse)) {
      if (!isLone(failuresOf(state, all))) return all;
      this.seen.lone++;
      return serving(state.resolved, this.#name);
    }
    if (idsOf(best) !== idsOf(all)) this.seen.outranked++;
    if (inUse.some(({ atMs }) => atMs + this.#ttlMs < sinceMs)) this.seen.extended++;
    return best;
  }
}
