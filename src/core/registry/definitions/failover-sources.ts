// The instances that services can fail over to, collected once per command.
import { roundRobin } from './round-robin.ts';
import { findService, type InstanceEntry } from '../catalog.ts';
import { instanceHash } from '../codec/journal-codec.ts';
import type { RegistryState } from '../registry-state.ts';
import { findDefined } from './defined-services.ts';
import { type Definition, fallbackShares, sharesOf, withoutRules } from './definition.ts';
import { isServing, type Member, type MemberView, membersOf } from './members.ts';

/** The instances that are registered under a service's name and get traffic there. */
export interface Source {
  readonly members: ReadonlyMap<InstanceEntry, Member>;
  /** The subsets that have such instances, largest share first. */
  readonly subsets: readonly (readonly Member[])[];
  readonly shares: readonly number[];
}

const UNDEFINED = withoutRules({ namespace: '', name: '' });

export class FailoverSources {
  /** Applies to every member that is computed from these sources. */
  readonly view: MemberView;
  /** The number of instances that have been examined to collect sources. */
  examined = 0;
  readonly #state: RegistryState;
  readonly #proposed: Definition | undefined;
  readonly #sources = new Map<string, Source>();

  /** `proposed` replaces the stored definition of its service. */
  constructor(state: RegistryState, view: MemberView = (member) => member, proposed?: Definition) {
    this.#proposed = proposed;
    this.view = view;
    this.#state = state;
  }

  of(namespace: string, name: string): Source {
    const key = `${namespace}/${name}`;
    const source = this.#sources.get(key) ?? this.#collect(namespace, name);
    this.#sources.set(key, source);
    return source;
  }

  #collect(namespace: string, name: string): Source {
    const { catalog, definitions } = this.#state;
    const stored = findDefined(definitions, namespace, name)?.stored.definition ?? UNDEFINED;
    const definition = this.#proposed?.name === name ? this.#proposed : stored;
    const service = findService(catalog, namespace, name);
    this.examined += service?.total ?? 0;
    const own = membersOf(this.#state, definition, service)
      .filter(({ role }) => role === 'own')
      .map(this.view);
    const stated = sharesOf(definition);
    const shares = own.some((member) => isServing(member, stated))
      ? stated
      : fallbackShares(stated);
    const serving = own.filter((member) => isServing(member, shares));
    const subsets = [...shares.entries()]
      .toSorted(([, one], [, other]) => other - one)
      .map(([at]) => serving.filter(({ subset }) => subset === at))
      .filter(({ length }) => length > 0);
    return {
      members: new Map(serving.map((member) => [member.original, member])),
      subsets,
      shares,
    };
  }
}

/**
 * The order in which a service copies the source. Every subset comes early, and services start at
 * different instances, so that their first copies do not all load the same one.
 */
export function copyOrder({ subsets }: Source, service: string): Iterable<Member> {
  const start = instanceHash(service);
  return roundRobin(subsets.map((members) => rotated(members, start)));
}

function* rotated(members: readonly Member[], start: number): Generator<Member> {
  for (let at = 0; at < members.length; at++) {
    const member = members[(start + at) % members.length];
    if (member !== undefined) yield member;
  }
}
