// Follows the evidence on failed instances for the protection checker, as docs/guides/protection.md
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
  /** It has no connection to a node, at a command level that requires one. */
  needsProbe: boolean;
  /** A check or a probe has connected to it. */
  wasReached?: boolean;
  /** Its check fails, and it has not missed its TTL. */
  isWithinTtl?: boolean;
  stop?: 'final' | 'untilHeartbeat' | undefined;
  isDemoted?: boolean;
  hasCrashed?: boolean;
}

/** A connection to a node, which may also have reached the instance's port. */
type ModelConnection = 'open' | 'reached' | undefined;

/** The service of a probed instance, before the command with the probe. */
export interface ProbedService {
  /** The listed status of each registered instance. */
  readonly statuses: ReadonlyMap<string, string>;
  /** The result of `running`. */
  readonly running: readonly string[];
  /** See `ProtectionChecker.isCurrent`. */
  readonly isCurrent: (atMs: number) => boolean;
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

export const isRuledOut = (one: ModelCandidate): boolean =>
  one.isSuperseded || one.stop !== undefined || one.isDemoted === true || one.hasCrashed === true;

const runs = (one: ModelCandidate): boolean =>
  !isRuledOut(one) && (!one.needsProbe || one.probes.at(-1) === 'accepts');

const sharePort = (one: ModelRegistration, other: ModelRegistration): boolean =>
  one.ports.some((port) => other.ports.includes(port));

const newFailure = (atMs: number): ModelCandidate => ({
  atMs,
  probes: [],
  isSuperseded: false,
  isExtended: false,
  needsProbe: false,
});

export class CandidateModel {
  readonly failures = new Map<string, ModelCandidate>();
  /** How often each situation was seen, so that a test can show that it was reached. */
  readonly seen = { demoted: 0, refusedCheck: 0, revived: 0, crashed: 0, reconnected: 0 };
  readonly #checks = new Map<string, ModelCheck>();
  readonly #registered = new Map<string, ModelRegistration>();
  readonly #ttlMs: number;
  readonly #hasConnections: boolean;

  /** Without `hasConnections`, follows the rules of command level 22. */
  constructor(ttlMs: number, hasConnections: boolean) {
    this.#ttlMs = ttlMs;
    this.#hasConnections = hasConnections;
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

  fail(id: string, atMs: number, aliveAtMs: number, connection: ModelConnection): void {
    const own = this.#registered.get(id);
    const isSuperseded = [...this.#registered.values()].some(
      (other) => own && other.atMs > Math.max(own.atMs, aliveAtMs) && sharePort(own, other),
    );
    const wasReached = this.#checks.has(id) || connection === 'reached';
    const needsProbe = this.#hasConnections && connection === undefined;
    this.failures.set(id, { ...newFailure(atMs), isSuperseded, wasReached, needsProbe });
  }

  crash(id: string, atMs: number): void {
    this.failures.set(id, { ...newFailure(atMs), hasCrashed: true });
    this.seen.crashed++;
  }

  /** The candidate has lost its connection, or has one again. */
  connect(id: string, connection: ModelConnection): void {
    const failure = this.failures.get(id);
    if (!failure || isRuledOut(failure) || failure.needsProbe === (connection === undefined))
      return;
    failure.needsProbe = connection === undefined;
    failure.wasReached ||= connection === 'reached';
    if (connection !== undefined) this.seen.reconnected++;
  }

  /** The candidates that accept connections or have their own. */
  running(): readonly string[] {
    return [...this.failures].flatMap(([id, one]) => (runs(one) ? id : []));
  }

  /** Call after `fail`, if the result has failed the instance. `statuses` are those before it. */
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
    if (failure.hasCrashed) return void this.failures.delete(id);
    if (failure.stop === 'untilHeartbeat') {
      Object.assign(failure, { stop: undefined, atMs });
      this.seen.revived++;
    }
    if (!failure.isWithinTtl)
      Object.assign(failure, { stop: undefined, probes: [], wasReached: false });
  }

  /** `wasCheckRefused` covers the time since the last heartbeat. */
  probe(
    id: string,
    result: ModelCandidate['probes'][number],
    before: ProbedService,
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
    failure.isExtended =
      result === 'accepts' && (failure.isExtended || this.#mayExtend(id, failure, before));
  }

  #mayExtend(id: string, { atMs }: ModelCandidate, before: ProbedService): boolean {
    const service = this.#registered.get(id)?.service;
    const members = [...before.statuses].filter(
      ([one, status]) => this.#registered.get(one)?.service === service && status !== 'draining',
    );
    const lastMs = Math.max(...members.flatMap(([one]) => this.failures.get(one)?.atMs ?? []));
    const failed = members.flatMap(([one]) => {
      const failure = this.failures.get(one);
      const windowMs = failure?.hasCrashed ? 0 : this.#ttlMs;
      return failure && failure.atMs + windowMs >= lastMs ? one : [];
    });
    const healthy = members.filter(
      ([one, status]) => status === 'healthy' && !this.failures.has(one),
    );
    const isMost = failed.length >= 2 && failed.length > healthy.length;
    if (!isMost || atMs + this.#ttlMs < lastMs) return false;
    const hasSecond = failed.some((one) => one !== id && before.running.includes(one));
    return !this.#hasConnections || (hasSecond && before.isCurrent(atMs));
  }
}
