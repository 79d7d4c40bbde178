// Follows the evidence on failed instances for the protection checker, as docs/reference/protection.md
// describes it. Covers instances on one host that have a TTL, and at most one check of their own port,
// whose cycle equals the TTL.

export interface ModelRegistration {
  readonly service: string;
  readonly ports: readonly number[];
  readonly atMs: number;
}

export interface ModelCandidate {
  atMs: number;
  /** The results of its probes, oldest first. */
  readonly probes: ('accepts' | 'unknown' | 'refuses')[];
  isSuperseded: boolean;
  /** It has accepted connections since most of its service failed. */
  isExtended: boolean;
  /** A check or a probe has connected to it. */
  wasReached?: boolean;
  /** Its check fails, and it has not missed its TTL. */
  isWithinTtl?: boolean;
  stop?: 'final' | 'untilHeartbeat' | undefined;
  isDemoted?: boolean;
}

interface ModelCheck {
  /** Undefined if it passes. */
  readonly failure: string | undefined;
  /** When it began to pass or to fail. */
  readonly sinceMs: number;
}

const ROLE_RESPONSES = new Set(['429', '500', '503', 'NOT_SERVING']);
/** How much longer an instance that failed as a candidate needs to count as a standby. */
const SPREAD_MS = 60_000;

export const isRuledOut = ({ isSuperseded, stop, isDemoted }: ModelCandidate): boolean =>
  isSuperseded || stop !== undefined || isDemoted === true;

const sharePort = (one: ModelRegistration, other: ModelRegistration): boolean =>
  one.ports.some((port) => other.ports.includes(port));

export class CandidateModel {
  readonly failures = new Map<string, ModelCandidate>();
  /** How often each situation was seen, so that a test can show that it was reached. */
  readonly seen = { demoted: 0, refusedCheck: 0, revived: 0 };
  readonly #checks = new Map<string, ModelCheck>();
  readonly #registered = new Map<string, ModelRegistration>();
  readonly #ttlMs: number;

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  register(id: string, registration: ModelRegistration): void {
    for (const [otherId, other] of this.#registered) {
      const failure = this.failures.get(otherId);
      if (failure && !isRuledOut(failure) && sharePort(registration, other))
        failure.isSuperseded = true;
    }
    this.#registered.set(id, registration);
  }

  remove(id: string): void {
    this.#registered.delete(id);
    this.#checks.delete(id);
    this.failures.delete(id);
  }

  fail(id: string, atMs: number, aliveAtMs: number): void {
    const own = this.#registered.get(id);
    const isSuperseded = [...this.#registered.values()].some(
      (other) => own && other.atMs > Math.max(own.atMs, aliveAtMs) && sharePort(own, other),
    );
    const wasReached = this.#checks.has(id);
    this.failures.set(id, { atMs, probes: [], isSuperseded, isExtended: false, wasReached });
  }

  /** Call after `fail`, if the result has failed the instance. See `probe` for `statuses`. */
  check(
    id: string,
    failure: string | undefined,
    atMs: number,
    statuses: ReadonlyMap<string, string>,
  ): void {
    const old = this.#checks.get(id);
    const hasPassed = old?.failure === undefined;
    const sinceMs = old && hasPassed === (failure === undefined) ? old.sinceMs : atMs;
    this.#checks.set(id, { failure, sinceMs });
    const candidate = this.failures.get(id);
    if (!old || !candidate || isRuledOut(candidate)) return;
    if (failure === old.failure || !ROLE_RESPONSES.has(failure ?? '')) return;
    const isLong = (fromMs: number): boolean => sinceMs - fromMs > this.#ttlMs;
    const hasStandby = [...this.#checks].some(([one, check]) => {
      const isPeer =
        one !== id && this.#registered.get(one)?.service === this.#registered.get(id)?.service;
      const wasCandidate = this.failures.has(one) && !this.failures.get(one)?.isDemoted;
      const isAlike = statuses.get(one) === 'unhealthy' && check.failure === failure;
      return isPeer && isAlike && isLong(check.sinceMs + (wasCandidate ? SPREAD_MS : 0));
    });
    candidate.isDemoted = hasStandby && (!hasPassed || isLong(old.sinceMs));
    if (candidate.isDemoted) this.seen.demoted++;
  }

  /** A heartbeat of an instance whose check still fails. */
  heartbeat(id: string, atMs: number): void {
    const failure = this.failures.get(id);
    if (failure === undefined) return;
    if (failure.stop === 'untilHeartbeat') {
      Object.assign(failure, { stop: undefined, atMs });
      this.seen.revived++;
    }
    if (!failure.isWithinTtl)
      Object.assign(failure, { stop: undefined, probes: [], wasReached: false });
  }

  /**
   * `statuses` has the listed status of each registered instance before the probe. `wasCheckRefused`
   * covers the time since the last heartbeat.
   */
  probe(
    id: string,
    result: ModelCandidate['probes'][number],
    statuses: ReadonlyMap<string, string>,
    wasCheckRefused = false,
  ): void {
    const failure = this.failures.get(id);
    if (failure === undefined || isRuledOut(failure)) return;
    const { probes, wasReached, isWithinTtl } = failure;
    if (
      result === 'accepts'
        ? probes.includes('refuses')
        : result === 'refuses' && wasReached && !isWithinTtl
    )
      failure.stop = 'final';
    else if (wasCheckRefused && wasReached) {
      failure.stop = isWithinTtl ? 'untilHeartbeat' : 'final';
      this.seen.refusedCheck++;
    }
    if (failure.stop !== undefined) return;
    probes.push(result);
    if (result === 'accepts') failure.wasReached = true;
    const service = this.#registered.get(id)?.service;
    const members = [...statuses].filter(
      ([one, status]) => this.#registered.get(one)?.service === service && status !== 'draining',
    );
    const times = members.flatMap(([one]) => this.failures.get(one)?.atMs ?? []);
    const fromMs = Math.max(...times) - this.#ttlMs;
    const failed = times.filter((atMs) => atMs >= fromMs).length;
    const healthy = members.filter(
      ([one, status]) => status === 'healthy' && !this.failures.has(one),
    );
    const isMost = failed >= 2 && failed > healthy.length && failure.atMs >= fromMs;
    failure.isExtended = result === 'accepts' && (failure.isExtended || isMost);
  }
}
