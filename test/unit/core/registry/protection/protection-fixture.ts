// A registry with protected services and a clock, which applies follow-up entries as a leader would.
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import {
  type ApplyResult,
  CANDIDATE_PROBE,
  type CommandBody,
  CONNECTION_CHANGE,
  type Definition,
  EMPTY_HTTP_TARGET,
  type FailureRef,
  type Finding,
  isLastResort,
  type Registry,
} from '../../../../../src/core/registry/index.ts';
import type {
  MarkMissedTtl,
  RecordChecks,
} from '../../../../../src/core/registry/model/command.ts';
import { CONNECTION_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { LIVENESS_CHECK } from '../../../../../src/shared/model/health/condition.ts';
import { MEMBER_LIMIT, newSession, put } from '../definitions/definition-fixture.ts';
import {
  checkOf,
  type ItemFields,
  NO_LIMIT,
  register,
  reportedCheck,
  selectorOf,
  type Session,
  verdict,
  verdicts,
} from '../fixtures.ts';

export const TTL_MS = 30_000;

/** The fields with which the agent registers a container's address in an engine's network. */
export const container = {
  ttlMs: 0,
  checks: [reportedCheck(LIVENESS_CHECK, TTL_MS, { initialStatus: 'healthy' })],
  origin: { source: 'agent', agent: '10.74.0.10', details: '' },
  metadata: new Map([['rollcall-address-owner', '0123456789ab']]),
} satisfies ItemFields;

/** An HTTP check of the instance's own port, whose cycle equals the TTL. */
export const checked = {
  checks: [
    checkOf('http', {
      target: EMPTY_HTTP_TARGET,
      intervalMs: 10_000,
      timeoutMs: 5000,
      failuresToUnhealthy: 2,
    }),
  ],
} satisfies ItemFields;

const STATUS_OF = { accepts: 'healthy', unknown: 'warning', refuses: 'unhealthy' } as const;

export class Protected {
  readonly session: Session;
  nowMs: number;
  /** Whether the instances that fail from now on have their own connection to a node. */
  isConnected = true;
  /** Whether that node has connected to their ports. */
  wasReached = false;
  #lastPort = 0;

  constructor(session?: Session) {
    this.session = session ?? newSession();
    this.nowMs = this.registry.registryTimeMs;
    if (session === undefined) this.apply({ kind: 'setProtection', isOn: true, lastResortMs: 0 });
  }

  get registry(): Registry {
    return this.session.registry;
  }

  get #connection(): Pick<FailureRef, 'connection'> {
    const isKnown = this.isConnected && this.registry.level >= CONNECTION_LEVEL;
    return isKnown ? { connection: this.wasReached ? 'reached' : 'open' } : {};
  }

  /** Applies only this command. */
  applyOne(body: CommandBody): ApplyResult {
    return this.session.apply(body, { registryTimeMs: this.nowMs, unixTimeMs: this.nowMs }).result;
  }

  apply(body: CommandBody): ApplyResult {
    const result = this.applyOne(body);
    this.advance(0);
    return result;
  }

  advance(ms: number): void {
    this.nowMs += ms;
    const { definitions } = this.registry;
    for (let entries = 0; definitions.needsFollowUp(MEMBER_LIMIT, this.nowMs); entries++) {
      if (entries === 1000) throw new Error('the follow-up entries do not end');
      this.applyOne(runSteps(definitions.prepareFollowUp(MEMBER_LIMIT)));
    }
  }

  /** Registers instances of `web`, each at its own address. */
  add(ids: string, fields: ItemFields = {}): void {
    for (const instanceId of ids.split(' '))
      this.apply(register({ serviceName: 'web', instanceId, port: ++this.#lastPort, ...fields }));
  }

  define(fields: Partial<Definition>, force?: true): ApplyResult {
    return this.apply({ ...put(this.registry, fields), ...(force && { force }) });
  }

  /** The command with which the leader records missed or resumed heartbeats. */
  missedTtl(ids: readonly string[], hasMissed = true, aliveAtMs?: number): MarkMissedTtl {
    const removeAtMs = hasMissed ? this.nowMs + TTL_MS : undefined;
    const records = ids.flatMap((id) => this.registry.get('default', id) ?? []);
    const items = records.map(({ namespace, instanceId, generation }) => ({
      namespace,
      instanceId,
      generation,
      removeAtMs,
      ...(hasMissed && this.#connection),
      ...(aliveAtMs !== undefined && { aliveAtMs }),
    }));
    return { kind: 'markMissedTtl', items };
  }

  /** The command with which the leader records that these instances have crashed. */
  crashes(ids: readonly string[]): CommandBody {
    const { kind, items } = this.missedTtl(ids);
    return { kind, items: items.map((one) => ({ ...one, connection: 'crashed' })) };
  }

  /** The command that records whether these candidates have a connection now. */
  connections(ids: readonly string[]): RecordChecks {
    const records = ids.flatMap((id) => this.registry.get('default', id) ?? []);
    const fields = { check: CONNECTION_CHANGE, ...this.#connection };
    const items = records.map((one) => verdict(one.instanceId, one.generation, 'healthy', fields));
    return { kind: 'recordChecks', items };
  }

  miss(ids: string): void {
    this.apply(this.missedTtl(ids.split(' ')));
  }

  beat(ids: string): void {
    this.apply(this.missedTtl(ids.split(' '), false));
  }

  probe(id: string, status: 'healthy' | 'unhealthy'): void {
    const generation = this.registry.get('default', id)?.generation ?? 0;
    this.apply(verdicts(verdict(id, generation, status, this.#connection)));
  }

  /** The command that records this output of the check in `checked`. Only 200 passes. */
  responses(ids: readonly string[], output: string, aliveAtMs?: number): CommandBody {
    const records = ids.flatMap((id) => this.registry.get('default', id) ?? []);
    const fields = {
      check: 'http',
      output,
      sinceMs: this.nowMs,
      ...this.#connection,
      ...(aliveAtMs !== undefined && { aliveAtMs }),
    };
    const status = output === '200' ? 'healthy' : 'unhealthy';
    return verdicts(
      ...records.map((one) => verdict(one.instanceId, one.generation, status, fields)),
    );
  }

  respond(ids: string, output: string): void {
    this.apply(this.responses(ids.split(' '), output));
  }

  /** The command that records the result of a TCP probe of these candidates. */
  findings(ids: readonly string[], finding: Finding, refusedAtMs?: number): RecordChecks {
    const records = ids.flatMap((id) => this.registry.get('default', id) ?? []);
    const items = records.map(({ instanceId, generation }) =>
      verdict(instanceId, generation, STATUS_OF[finding], {
        check: CANDIDATE_PROBE,
        ...(refusedAtMs !== undefined && { refusedAtMs }),
      }),
    );
    return { kind: 'recordChecks', items };
  }

  find(ids: string, finding: Finding): void {
    this.apply(this.findings(ids.split(' '), finding));
  }

  /** The instances that get the service's traffic. A last resort has an asterisk. */
  serving(service = 'web'): string {
    const selector = selectorOf({ services: [service], statuses: ['healthy'] });
    return this.registry
      .list(selector, undefined, NO_LIMIT)
      .records.map((record) => record.instanceId + (isLastResort(record) ? '*' : ''))
      .join(' ');
  }
}
