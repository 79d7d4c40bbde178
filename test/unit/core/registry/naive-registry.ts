// Reference model of the registry, following registry.proto: a map of instances, a list of results
// and the last change of each service. Slow, and independent of the code under test except for
// status and fingerprints.
import { holderOf, keepsId, type NaiveInstance, statusOf } from './naive-instance.ts';
import {
  type ApplyResult,
  type Command,
  type CommandBody,
  decodeInstance,
  type Holder,
  type ReportCheck,
  type SetAgentMaintenance,
  type RegisterItem,
  type RegistrationRef,
  type MissedTtlItem,
  type CheckResultItem,
} from '../../../../src/core/registry/index.ts';
import { hex, rev, verdict } from './fixtures.ts';
import { NaiveAccess, type ServiceOf } from './naive-access.ts';
import { NaiveDefinitions } from './naive-definitions.ts';
import { type NaiveDeduplicationEntry, NaiveDeduplicationTable } from './naive-deduplication.ts';

export interface NaiveLimits {
  readonly maxInstances: number;
  readonly dedupEntries: number;
  readonly dedupWindowMs: number;
}

/** How long a maintenance override outlives its instance. */
export const DAY_MS = 86_400_000;

export class NaiveRegistry {
  readonly #limits: NaiveLimits;
  revision = 0;
  timeMs = 0;
  instances = new Map<string, NaiveInstance>();
  /** Last revision that touched each service with instances. */
  services = new Map<string, number>();
  /** Instances removed during maintenance, with the time of removal. From level 2 on. */
  #overrides = new Map<string, number>();
  /** Agents have one namespace and few instances here, and their flags do not expire. */
  readonly #agentReasons = new Map<string, string | undefined>();
  readonly #dedup: NaiveDeduplicationTable;
  readonly definitions = new NaiveDefinitions();
  readonly #access = new NaiveAccess(this.definitions);
  level = 1;
  /** Decides the result of a permitted command, for rules that this model lacks. */
  decide = (_: CommandBody, predict: () => ApplyResult): ApplyResult => predict();
  constructor(limits: NaiveLimits) {
    this.#limits = limits;
    this.#dedup = new NaiveDeduplicationTable(limits.dedupEntries, limits.dedupWindowMs);
  }

  apply(command: Command): ApplyResult {
    const { header, body, fingerprint } = command;
    this.timeMs = Math.max(this.timeMs, header.registryTimeMs);
    if (header.requestId === '') return this.#applyBody(command);
    const { timeMs, level } = this;
    const known = this.#dedup.find(command, timeMs, level, ({ service }) =>
      this.#access.canSeeResult(command, service),
    );
    if (known !== undefined && known.grant !== header.grant)
      return this.#resultForOther(command, known);
    if (known?.fingerprint === fingerprint) return known.result;
    if (known !== undefined) return { kind: 'requestIdReused', revision: rev(this.revision) };
    const named = body.kind === 'deregister' || body.kind === 'setStatus' ? body : undefined;
    const service = named && this.#find(named.namespace, named.instanceId)?.serviceName;
    const result = this.#applyBody(command);
    if (result.kind === 'unknownCaller') return result;
    const team = level >= 21 ? this.#access.teamOf(command) : '';
    this.#dedup.add(command, { result, service, team, timeMs, level });
    return result;
  }

  /**
   * An applied write is not reapplied. A principal that may not see it gets the result of a new
   * request.
   */
  #resultForOther(command: Command, { result, service }: NaiveDeduplicationEntry): ApplyResult {
    if (this.level < 7 || !this.#access.isClosed) return result;
    if (this.#access.canSeeResult(command, service)) return this.#access.redact(result, command);
    const { revision } = this;
    const [instances, services] = [new Map(this.instances), new Map(this.services)];
    const overrides = new Map(this.#overrides);
    const outcome = this.#applyBody(command);
    if (this.revision === revision) return outcome;
    [this.instances, this.services, this.#overrides] = [instances, services, overrides];
    this.revision = revision;
    return { kind: 'requestIdReused', revision: rev(revision) };
  }

  #applyBody(command: Command): ApplyResult {
    const serviceOf: ServiceOf = (namespace, id) => this.#find(namespace, id)?.serviceName;
    const denial = this.#access.denial(command, this.revision, serviceOf);
    if (denial !== undefined) return denial;
    const granted = this.#access.apply(command.body, this.revision);
    if (granted !== undefined) {
      this.revision = granted.revision;
      return granted;
    }
    const result = this.decide(command.body, () => this.#predict(command));
    this.revision = result.revision;
    return result;
  }

  #predict({ body, header }: Command): ApplyResult {
    if (body.kind === 'putDefinition' || body.kind === 'deleteDefinition') {
      return this.definitions.apply(body, header, [...this.instances.values()], this.revision);
    }
    const before = new Map(this.instances);
    const result = this.#execute(body, header.unixTimeMs);
    this.#bumpRevision(before);
    return result;
  }

  /** Increments the revision if, and only if, the instances changed. */
  #bumpRevision(before: ReadonlyMap<string, NaiveInstance>): void {
    const touched = new Set<string>();
    for (const key of new Set([...before.keys(), ...this.instances.keys()])) {
      const [was, is] = [before.get(key), this.instances.get(key)];
      if (was === is) continue;
      for (const side of [was, is]) {
        if (side !== undefined) touched.add(`${side.namespace}/${side.serviceName}`);
      }
    }
    if (touched.size === 0) return;
    this.revision += 1;
    for (const service of touched) this.services.set(service, this.revision);
    const alive = new Set(
      [...this.instances.values()].map((one) => `${one.namespace}/${one.serviceName}`),
    );
    for (const service of this.services.keys()) {
      if (!alive.has(service)) this.services.delete(service);
    }
  }

  #execute(
    body: Exclude<CommandBody, { readonly kind: `${string}Definition` }>,
    unixMs: number,
  ): ApplyResult {
    const now = rev(this.revision);
    const next = rev(this.revision + 1);
    // Virtual addresses are tested in virtual-addresses.thorough.test.ts.
    if (body.kind === 'makeGrant' || body.kind === 'changeGrant' || body.kind === 'revokeGrant')
      throw new Error('handled by naive-access.ts');
    if (
      body.kind === 'allocateVirtualAddresses' ||
      body.kind === 'resolveDefinitions' ||
      body.kind === 'startProtection' ||
      body.kind === 'setProtection' ||
      body.kind === 'followNode'
    )
      return { kind: 'updated', revision: now, count: 0 };
    if (body.kind === 'register') {
      const { item, ifGeneration, ifAbsent = false } = body;
      return this.#register([item], { ifGeneration, ifAbsent }, unixMs);
    }
    if (body.kind === 'registerBatch') {
      return this.#register(body.items, { ifGeneration: 0, ifAbsent: false }, unixMs);
    }
    if (body.kind === 'expire') {
      const due = body.items.filter((item) => {
        const instance = this.#registered(item);
        const fails = instance?.failingSinceMs !== undefined && !instance.maintenance;
        return instance !== undefined && (body.reason === undefined || fails);
      });
      // The command may list an instance twice.
      const keys = new Set(due.map((item) => `${item.namespace}/${item.instanceId}`));
      for (const key of keys) this.#remove(key);
      return { kind: 'expired', revision: keys.size > 0 ? next : now, count: keys.size };
    }
    if (body.kind === 'recordChecks' || body.kind === 'markMissedTtl') {
      const before = new Map(this.instances);
      if (body.kind === 'recordChecks') for (const item of body.items) this.#applyVerdict(item);
      else for (const item of body.items) this.#applySilence(item);
      let count = 0;
      for (const [name, instance] of this.instances) {
        const was = before.get(name) ?? instance;
        const changed = { ...instance, status: statusOf(instance), revision: next };
        const isSame = was.removeAtMs === instance.removeAtMs && was.verdicts === instance.verdicts;
        this.instances.set(name, isSame ? was : changed);
        if (!isSame) count += 1;
      }
      return { kind: 'updated', revision: count > 0 ? next : now, count };
    }
    if (body.kind === 'reportCheck') return this.#report(body);
    if (body.kind === 'setAgentMaintenance') return this.#maintainAgent(body);
    if (!('instanceId' in body)) throw new Error(`${body.kind} is modelled in protection/`);
    const key = `${body.namespace}/${body.instanceId}`;
    const instance = this.instances.get(key);
    if (instance === undefined) {
      if (body.kind === 'setStatus') {
        const { lifecycle, maintenance, generation } = body;
        const onlyOverride = lifecycle === undefined && maintenance !== undefined;
        if (!onlyOverride || generation !== 0 || !this.#hasRetainedMaintenance(key)) {
          return { kind: 'notFound', revision: now };
        }
        if (maintenance) this.#overrides.set(key, this.timeMs);
        else this.#overrides.delete(key);
        return { kind: 'statusSet', revision: now };
      }
      return { kind: 'deregistered', revision: now, existed: false };
    }
    if (body.generation !== 0 && body.generation !== instance.generation) {
      const current = rev(instance.generation);
      return { kind: 'generationNotCurrent', revision: now, current };
    }
    if (body.kind === 'deregister') {
      this.#remove(key);
      return { kind: 'deregistered', revision: next, existed: true };
    }
    const lifecycle = body.lifecycle ?? instance.lifecycle;
    const maintenance = body.maintenance ?? instance.maintenance;
    const isSeparate = body.maintenance && !/^host_maintenance($|: )/.test(body.reason);
    const isSame = lifecycle === instance.lifecycle && maintenance === instance.maintenance;
    if (isSame && !(isSeparate && this.level >= 23)) {
      return { kind: 'statusSet', revision: now };
    }
    const resumed = instance.maintenance && !maintenance;
    const failingSinceMs = resumed ? this.#resetTimer(instance) : instance.failingSinceMs;
    const inputs = { ...instance, lifecycle, maintenance, failingSinceMs };
    this.instances.set(key, { ...inputs, status: statusOf(inputs), revision: next });
    return { kind: 'statusSet', revision: next };
  }

  #update(instance: NaiveInstance): void {
    const changed = { ...instance, status: statusOf(instance), revision: this.revision + 1 };
    this.instances.set(`${instance.namespace}/${instance.instanceId}`, changed);
  }

  #report({
    namespace,
    instanceId,
    check,
    status,
    output,
    updatesOutput,
  }: ReportCheck): ApplyResult {
    const instance = this.#find(namespace, instanceId);
    if (instance === undefined) return { kind: 'notFound', revision: rev(this.revision) };
    const known = instance.verdicts.get(check);
    const isChanged =
      known?.status !== status || (updatesOutput === true && known.output !== output);
    const verdicts = new Map(instance.verdicts).set(check, {
      ...verdict(instanceId, 0, status),
      output,
    });
    if (isChanged) this.#update({ ...instance, verdicts });
    return { kind: 'statusSet', revision: rev(this.revision + Number(isChanged)) };
  }

  #maintainAgent({ agent, reason, keepsFlag }: SetAgentMaintenance): ApplyResult {
    if (!keepsFlag) this.#agentReasons.set(agent, reason);
    const agentReason = this.#agentReasons.get(agent);
    const owned = [...this.instances.values()].filter((one) => one.agent === agent);
    const outdated = owned.filter((one) => one.agentReason !== agentReason);
    for (const one of outdated) this.#update({ ...one, agentReason });
    const count = outdated.length;
    return { kind: 'updated', revision: rev(this.revision + Math.sign(count)), count };
  }

  #registered(ref: RegistrationRef): NaiveInstance | undefined {
    const instance = this.#find(ref.namespace, ref.instanceId);
    return instance?.generation === ref.generation ? instance : undefined;
  }

  #applySilence(item: MissedTtlItem): void {
    const instance = this.#registered(item);
    if (instance === undefined) return;
    const key = `${item.namespace}/${item.instanceId}`;
    this.instances.set(key, { ...instance, removeAtMs: item.removeAtMs });
  }

  #applyVerdict(item: CheckResultItem): void {
    const instance = this.#registered(item);
    if (instance === undefined || !instance.verdicts.has(item.check)) return;
    const known = instance.verdicts.get(item.check);
    if (known?.status === item.status && known.output === item.output) return;
    const { status, output, checkedAtMs, nodeId } = item;
    const sinceMs = known?.status === status ? known.sinceMs : item.sinceMs;
    const verdicts = new Map(instance.verdicts);
    verdicts.set(item.check, { status, output, checkedAtMs, nodeId, sinceMs });
    const fails = [...verdicts.values()].some((one) => one?.status === 'unhealthy');
    const failingSinceMs = fails ? (instance.failingSinceMs ?? this.timeMs) : undefined;
    const key = `${item.namespace}/${item.instanceId}`;
    this.instances.set(key, { ...instance, verdicts, failingSinceMs });
  }

  /** Restarts the failure timer of a failing instance. */
  #resetTimer({ failingSinceMs }: NaiveInstance): number | undefined {
    return failingSinceMs === undefined ? undefined : this.timeMs;
  }

  #remove(key: string): void {
    if (this.level > 1 && this.instances.get(key)?.maintenance === true) {
      this.#overrides.set(key, this.timeMs);
    }
    this.instances.delete(key);
  }

  #hasRetainedMaintenance(key: string): boolean {
    const since = this.#overrides.get(key);
    return since !== undefined && this.timeMs - since < DAY_MS;
  }

  #register(
    items: readonly RegisterItem[],
    { ifGeneration, ifAbsent }: { readonly ifGeneration: number; readonly ifAbsent: boolean },
    unixMs: number,
  ): ApplyResult {
    const now = rev(this.revision);
    const next = rev(this.revision + 1);
    const present = items.map((item) => this.#find(item.namespace, item.instanceId));
    if (ifGeneration !== 0 && present[0]?.generation !== ifGeneration) {
      const current = rev(present[0]?.generation ?? 0);
      return { kind: 'generationNotCurrent', revision: now, current };
    }
    const isChanged = items.map((item, n) => {
      const was = present[n];
      return was?.body !== hex(item.body) || was.lifecycle !== item.lifecycle;
    });
    const changed = items.filter((_, n) => isChanged[n]);
    const holder = present.find((was, n) => {
      const item = items[n];
      if (was === undefined || item === undefined || !isChanged[n]) return false;
      return ifAbsent || (this.level >= 23 && ifGeneration === 0 && keepsId(was, item));
    });
    if (holder !== undefined) return { kind: 'taken', revision: now, holder: holderOf(holder) };
    const added = present.filter((was) => was === undefined).length;
    const limit = this.#limits.maxInstances;
    if (added > 0 && this.instances.size + added > limit) {
      return { kind: 'tooManyInstances', revision: now, limit };
    }
    const replaced: Holder[] = [];
    for (const item of changed) {
      const { namespace, serviceName, instanceId, lifecycle } = item;
      const key = `${namespace}/${instanceId}`;
      const before = this.instances.get(key);
      const maintenance = before?.maintenance ?? this.#hasRetainedMaintenance(key);
      this.#overrides.delete(key);
      const { host, port, checks, origin: { agent = '' } = {} } = decodeInstance(item.body);
      const kept =
        before !== undefined && probedBy(before.body) === probedBy(hex(item.body)) && before;
      const inputs = {
        lifecycle,
        maintenance,
        agent,
        agentReason: this.#agentReasons.get(agent),
        removeAtMs: undefined,
        verdicts: kept ? kept.verdicts : new Map(checks.map(({ name }) => [name, undefined])),
        failingSinceMs: kept ? this.#resetTimer(kept) : undefined,
      };
      const same =
        before?.serviceName === serviceName && before.host === host && before.port === port;
      if (before !== undefined && !same) replaced.push(holderOf(before));
      this.instances.set(key, {
        namespace,
        serviceName,
        instanceId,
        body: hex(item.body),
        host,
        port,
        ...inputs,
        status: statusOf(inputs),
        generation: next,
        revision: next,
        registeredAtMs: unixMs,
      });
    }
    const revived = present.filter((was, n) => was?.removeAtMs !== undefined && !isChanged[n]);
    for (const was of revived.filter((one) => one !== undefined)) {
      const status = statusOf({ ...was, removeAtMs: undefined });
      const key = `${was.namespace}/${was.instanceId}`;
      this.instances.set(key, { ...was, removeAtMs: undefined, status, revision: next });
    }
    const generations = items.map((item) =>
      rev(this.#find(item.namespace, item.instanceId)?.generation ?? 0),
    );
    const outcome = { kind: 'registered', generations } as const;
    if (changed.length + revived.length === 0) return { ...outcome, revision: now };
    if (replaced.length === 0 || this.level === 1) return { ...outcome, revision: next };
    return { ...outcome, revision: next, replaced: { count: replaced.length, reported: replaced } };
  }

  #find(namespace: string, instanceId: string): NaiveInstance | undefined {
    return this.instances.get(`${namespace}/${instanceId}`);
  }
}

/** The checks of an instance and the address that they probe. */
function probedBy(body: string): string {
  const { host, port, checks } = decodeInstance(Buffer.from(body, 'hex'));
  return JSON.stringify([host, port, checks]);
}
