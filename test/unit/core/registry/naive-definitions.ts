// Reference model of the definition commands, following routing.proto. The definition checker
// resolves the services. Covers one namespace, below the limits.
import { isDeepStrictEqual } from 'node:util';
import {
  type ApplyResult,
  type CommandHeader,
  decodeInstance,
  type Definition,
  type DeleteDefinition,
  type PutDefinition,
} from '../../../../src/core/registry/index.ts';
import {
  differences,
  type ModelInstance,
  resolveAll,
  resolveService,
  type ServiceView,
} from '../../../support/checkers/definition-checker.ts';
import { rev } from './fixtures.ts';

interface Stored {
  readonly definition: Definition;
  readonly version: number;
  readonly updatedAtMs: number;
  readonly updatedBy: string;
}

/** `body` is in hex. */
type Registration = Pick<ModelInstance, 'status' | 'generation'> & { readonly body: string };

const NO_RULES = { selector: undefined, ports: [], split: [], failover: [], minHealthy: 1 };
const decoded = new WeakMap<Registration, ModelInstance>();

function modelOf(registration: Registration): ModelInstance {
  const { body, status, generation } = registration;
  const instance = decoded.get(registration) ?? {
    ...decodeInstance(Buffer.from(body, 'hex')),
    status,
    generation,
  };
  decoded.set(registration, instance);
  return instance;
}

export class NaiveDefinitions {
  readonly #stored = new Map<string, Stored>();
  /** Versions continue after a delete. */
  readonly #lastVersions = new Map<string, number>();

  get(name: string): Definition | undefined {
    return this.#stored.get(name)?.definition;
  }

  get #all(): readonly Definition[] {
    return Array.from(this.#stored.values(), ({ definition }) => definition);
  }

  /** Every instance that clients must see. */
  resolve(registrations: Iterable<Registration>, view?: ServiceView): readonly ModelInstance[] {
    return resolveAll(this.#all, Array.from(registrations, modelOf), view);
  }

  /** The command uses a revision only if it changes an instance. */
  apply(
    body: PutDefinition | DeleteDefinition,
    { unixTimeMs: updatedAtMs, actor: updatedBy }: CommandHeader,
    registrations: readonly Registration[],
    now: number,
  ): ApplyResult {
    const before = this.resolve(registrations);
    const { name } = body.kind === 'putDefinition' ? body.definition : body;
    const known = this.#stored.get(name);
    const version = known?.version ?? 0;
    if (body.kind === 'deleteDefinition') this.#stored.delete(name);
    else {
      const { ifAbsent, ifVersion } = body;
      // A put without a call policy keeps the stored one.
      const callPolicy = body.definition.callPolicy ?? known?.definition.callPolicy;
      const definition = { ...body.definition, ...(callPolicy && { callPolicy }) };
      const rejection = { kind: 'definitionRejected', revision: rev(now), version } as const;
      if (ifAbsent && known !== undefined) return { ...rejection, why: 'exists' };
      if (ifVersion !== 0 && ifVersion !== version) return { ...rejection, why: 'version' };
      if (!isDeepStrictEqual(known?.definition, definition)) {
        const next = (this.#lastVersions.get(name) ?? 0) + 1;
        this.#lastVersions.set(name, next);
        this.#stored.set(name, { definition, version: next, updatedAtMs, updatedBy });
      }
    }
    const stored = this.#stored.get(name);
    const definition = stored?.definition ?? { name, ...NO_RULES };
    const { status } = resolveService(definition, this.#all, registrations.map(modelOf));
    const isChanged = differences(this.resolve(registrations), before).length > 0;
    return {
      kind: 'definitionWritten',
      revision: rev(isChanged ? now + 1 : now),
      version: stored?.version ?? version,
      status: {
        ...status,
        incomplete: false,
        updatedAtMs: stored?.updatedAtMs ?? 0,
        updatedBy: stored?.updatedBy ?? '',
      },
    };
  }
}
