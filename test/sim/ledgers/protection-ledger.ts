// Checks G27 after each committed command. The protection checker recomputes the instances in use
// from the recorded failures. This file checks that failures are recorded and that commands are guarded.
import {
  type ApplyOutcome,
  type Change,
  type CommandBody,
  decodeInstance,
  failureOf,
  hasMissedTtl,
  type InstanceRecord,
  isLastResort,
  ownStatus,
  type Registry,
} from '../../../src/core/registry/index.ts';
import { isVerified } from '../../../src/core/registry/instance/instance-state.ts';
import type { Failure } from '../../../src/core/registry/instance/types.ts';
import type { ModelCandidate } from '../../support/checkers/candidate-model.ts';
import { type ModelInstance, resolveAll } from '../../support/checkers/definition-checker.ts';
import type { Violation } from '../../support/checkers/history.ts';
import { ProtectionChecker } from '../../support/checkers/protection-checker.ts';
import type { Counter } from '../coverage.ts';
import { WEB, WINDOW_MS } from '../plan/incident-plan.ts';
import { definedState, seenIn } from './definitions.ts';

const MAX_VIOLATIONS = 5;
const SITUATIONS = {
  lastResort: 'lastResorts',
  recovery: 'lastResortRecoveries',
  timeLimit: 'lastResortsTimedOut',
  outranked: 'candidatesOutranked',
  lone: 'loneCandidates',
} as const;

const candidateFrom = ({
  kind,
  atMs,
  finding,
  extendedMs,
  isConnected,
}: Failure): ModelCandidate => ({
  atMs,
  probes: finding === undefined ? [] : [finding],
  isSuperseded: kind !== 'failed' && kind !== 'restored',
  isExtended: extendedMs !== undefined,
  needsProbe: kind === 'failed' && !isConnected,
});

/** In the simulator, only a check that the nodes run fails involuntarily. */
const isOnlyCause = ({ lifecycle, maintenance, health }: InstanceRecord): boolean =>
  lifecycle === 'serving' &&
  !maintenance &&
  (health?.checks ?? []).every(
    ({ result }) => result !== undefined && (result.status !== 'unhealthy' || result.nodeId !== ''),
  );

function addressOf({ encoded }: InstanceRecord): string {
  const { host, port } = decodeInstance(encoded);
  return `${host}:${port}`;
}

export const isGuarded = (body: CommandBody): boolean =>
  (body.kind === 'putDefinition' ||
    body.kind === 'deleteDefinition' ||
    (body.kind === 'setStatus' && body.maintenance === true)) &&
  body.force !== true;

export class ProtectionLedger {
  readonly violations: Violation[] = [];
  readonly counters: Counter[] = [];
  readonly #registry: Registry;
  readonly #checkers = new Map<string, ProtectionChecker>();
  /** The services that the checker cannot follow until none of their instances has failed. */
  readonly #unchecked = new Set<string>();
  /** The last revision at which an instance of `web` was its only one. */
  readonly #aloneAt = new Map<string, number>();
  #limitMs: number;
  /** The last revision without protection. */
  #unprotectedUntil = 0;

  constructor(registry: Registry) {
    this.#registry = registry;
    this.#limitMs = registry.protection.lastResortMs;
  }

  /** Call once, if the registry starts from a restored state. */
  checkRestored(): void {
    for (const record of this.#registry.records()) {
      const kind = failureOf(record)?.kind;
      if (kind === 'restored') this.counters.push('restoredCandidates');
      // The checker has not seen this incident begin.
      else if (kind !== undefined) this.#unchecked.add(record.serviceName);
      if (record.ttlMs > 0 && ownStatus(record) === 'healthy')
        this.#fail(`${record.instanceId} is healthy after a restore, without a heartbeat`);
    }
    this.#checkServices([]);
  }

  /** Runs `apply`, which applies this command to the registry, and checks its effect. */
  observe(body: CommandBody, apply: () => ApplyOutcome): ApplyOutcome {
    const isOn = this.#registry.protection.isOn;
    const served = isOn && isGuarded(body) ? this.#serving() : [];
    const due = this.#due();
    const [first, second] = WEB.filter((id) => this.#registry.get('default', id));
    if (first !== undefined && second === undefined)
      this.#aloneAt.set(first, this.#registry.revision);
    const outcome = apply();
    const { result, group } = outcome;
    if (result.kind === 'wouldEmpty') this.counters.push('commandsGuarded');
    if (!isOn) {
      this.#unprotectedUntil = this.#registry.revision;
      return outcome;
    }
    const changes = group?.changes.filter(isOfOriginal) ?? [];
    for (const change of changes) this.#checkChange(change);
    if (served.length > 0) this.#checkGuard(body, served, due);
    if (group !== undefined || /Definition|Protection/.test(body.kind))
      this.#checkServices(changes);
    return outcome;
  }

  #serving(): readonly ModelInstance[] {
    return seenIn(this.#registry).filter(({ status }) => status === 'healthy');
  }

  /** The services whose last resort waits for the follow-up entry that ends or shortens it. */
  #due(): ReadonlySet<string> {
    const due = this.#registry.protection.lastResorts().filter((one) => one.remainingMs === 0);
    return new Set(due.map(({ name }) => name));
  }

  #checkGuard(body: CommandBody, served: readonly ModelInstance[], due: ReadonlySet<string>): void {
    const serving = new Set(this.#serving().map(({ serviceName }) => serviceName));
    const lost = served.find(({ serviceName: name }) => !serving.has(name) && !due.has(name));
    if (lost !== undefined) this.#fail(`${body.kind} left ${lost.serviceName} without traffic`);
  }

  #checkChange({ before, after, reason }: Change): void {
    if (after?.generation === after?.revision && after !== undefined) this.#checkClaim(after);
    if (before === undefined) return;
    const { instanceId: id } = before;
    // While an expiry is in flight, protection can begin, and other instances can change their status.
    const isProtected = before.revision > this.#unprotectedUntil && WEB.includes(id);
    // Without a connection, it could not become a last resort.
    const isLone =
      (this.#aloneAt.get(id) ?? 0) >= before.revision && !failureOf(before)?.isConnected;
    if (after === undefined && isProtected && before.status === 'healthy' && !isLone)
      this.#fail(`${id} was removed as ${reason} while it was in use`);
    if (after?.generation !== before.generation) return;
    const failure = failureOf(after);
    const hasFailed = ownStatus(before) === 'healthy' && ownStatus(after) === 'unhealthy';
    if (hasFailed && isOnlyCause(after) && failure?.atMs !== this.#registry.registryTimeMs)
      this.#fail(`${id} has failed, but is no candidate`);
    if (hasFailed && isLastResort(after) && !hasMissedTtl(after))
      this.counters.push('lastResortsByChecks');
    if (failure?.kind === failureOf(before)?.kind) return;
    if (failure?.kind === 'failed' && failure.isConnected)
      this.counters.push('connectedCandidates');
    if (failure?.kind === 'superseded') this.counters.push('addressesReused');
    if (failure?.kind === 'stopped') this.counters.push('candidatesStopped');
  }

  /** A registration supersedes the candidates at its address. */
  #checkClaim(claim: InstanceRecord): void {
    if (!isVerified(claim)) return;
    for (const other of this.#registry.records()) {
      const kind = failureOf(other)?.kind;
      if ((kind !== 'failed' && kind !== 'restored') || other.instanceId === claim.instanceId)
        continue;
      if (claim.serviceName === 'batch' && addressOf(other) === addressOf(claim))
        this.#fail(`${other.instanceId} is a candidate at the address of ${claim.instanceId}`);
    }
  }

  #checkServices(changes: readonly Change[]): void {
    const registry = this.#registry;
    const failed = [...registry.records()].flatMap((record) => {
      const failure = failureOf(record);
      return failure === undefined ? [] : [{ record, failure }];
    });
    const state = definedState('', registry);
    const names = new Set([...this.#checkers.keys(), ...state.seen.map((one) => one.serviceName)]);
    const { lastResortMs } = registry.protection;
    for (const name of names) {
      const isDefined = state.definitions.some((one) => one.name === name);
      const own = failed.filter(({ record }) => isDefined || record.serviceName === name);
      const isChanged = lastResortMs !== this.#limitMs;
      if (isChanged) this.#checkers.delete(name);
      if (own.length === 0) this.#unchecked.delete(name);
      else if (
        isChanged ||
        own.some(({ failure }) => failure.kind !== 'crashed' && failure.windowMs !== WINDOW_MS)
      )
        this.#unchecked.add(name);
    }
    this.#limitMs = lastResortMs;
    const failures = new Map(
      failed.map(({ record, failure }) => [
        record.instanceId,
        { ...candidateFrom(failure), isOnlyCause: isOnlyCause(record) },
      ]),
    );
    const recovered = changes.flatMap(({ before, after }) => {
      const failure = failureOf(before);
      const isBack = failure?.kind === 'failed' && after && ownStatus(after) === 'healthy';
      return isBack ? candidateFrom(failure) : [];
    });
    const resolved = resolveAll(state.definitions, state.registered);
    const checked = { ...state, resolved, nowMs: registry.registryTimeMs, failures, recovered };
    const due = this.#due();
    for (const name of names) {
      if (this.#unchecked.has(name)) this.#checkers.delete(name);
      else if (!due.has(name)) this.#checkService(name, checked);
    }
  }

  #checkService(name: string, state: Parameters<ProtectionChecker['check']>[0]): void {
    const checker =
      this.#checkers.get(name) ?? new ProtectionChecker(name, WINDOW_MS, this.#limitMs);
    this.#checkers.set(name, checker);
    const before = { ...checker.seen };
    const evidence = checker.check(state);
    if (evidence !== undefined) this.#fail(evidence);
    for (const situation of Object.keys(SITUATIONS) as (keyof typeof SITUATIONS)[])
      if (checker.seen[situation] > before[situation]) this.counters.push(SITUATIONS[situation]);
  }

  #fail(text: string): void {
    const evidence = `at revision ${this.#registry.revision}, ${text}`;
    if (this.violations.length < MAX_VIOLATIONS)
      this.violations.push({ guarantee: 'G27', evidence, checker: 'protection' });
  }
}

const isOfOriginal = ({ before, after }: Change): boolean =>
  (after ?? before)?.instanceId.includes('@') === false;
