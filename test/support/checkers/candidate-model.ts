// Follows the evidence on failed instances for the protection checker, as docs/guides/protection.md
// describes it. Covers instances on one host that fail by missing heartbeats.

export interface ModelRegistration {
  readonly service: string;
  readonly ports: readonly number[];
  readonly atMs: number;
}

export interface ModelCandidate {
  readonly atMs: number;
  /** The results of its probes, oldest first. */
  readonly probes: ('accepts' | 'unknown' | 'refuses')[];
  isSuperseded: boolean;
  /** It has accepted connections since most of its service failed. */
  isExtended: boolean;
}

export const isRuledOut = ({ probes, isSuperseded }: ModelCandidate): boolean =>
  isSuperseded || (probes.includes('accepts') && probes.includes('refuses'));

const sharePort = (one: ModelRegistration, other: ModelRegistration): boolean =>
  one.ports.some((port) => other.ports.includes(port));

export class CandidateModel {
  readonly failures = new Map<string, ModelCandidate>();
  readonly #registered = new Map<string, ModelRegistration>();
  readonly #ttlMs: number;

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  register(id: string, registration: ModelRegistration): void {
    for (const [otherId, other] of this.#registered) {
      const failure = this.failures.get(otherId);
      if (failure !== undefined && sharePort(registration, other)) failure.isSuperseded = true;
    }
    this.#registered.set(id, registration);
  }

  remove(id: string): void {
    this.#registered.delete(id);
    this.failures.delete(id);
  }

  fail(id: string, atMs: number, aliveAtMs: number): void {
    const own = this.#registered.get(id);
    const isSuperseded = [...this.#registered.values()].some(
      (other) => own && other.atMs > Math.max(own.atMs, aliveAtMs) && sharePort(own, other),
    );
    this.failures.set(id, { atMs, probes: [], isSuperseded, isExtended: false });
  }

  /** `statuses` has the listed status of each registered instance before the probe. */
  probe(
    id: string,
    result: ModelCandidate['probes'][number],
    statuses: ReadonlyMap<string, string>,
  ): void {
    const failure = this.failures.get(id);
    if (failure === undefined) return;
    failure.probes.push(result);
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
