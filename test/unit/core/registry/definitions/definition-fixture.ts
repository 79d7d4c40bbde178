// Builds definition commands, and reads a service as its clients see it.
import {
  DEFAULT_PROTECTION_LEVEL,
  NEWEST_LEVEL,
} from '../../../../../src/shared/model/levels/command-levels.ts';
import { runSteps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import {
  type CommandBody,
  type DecodedInstance,
  decodeInstance,
  type Definition,
  type PortMap,
  type PutDefinition,
  type Registry,
  type Subset,
} from '../../../../../src/core/registry/index.ts';
import { NO_LIMIT, rev, selectorOf, type Session, sessionOf } from '../fixtures.ts';

export const MEMBER_LIMIT = 2000;
/** The command level of 0.3.0, at which one entry resolves everything. */
export const LEGACY_LEVEL = 13;

export const newSession = (level = NEWEST_LEVEL): Session => sessionOf({}, undefined, level);

/** Without protection, whose guard would reject the commands that empty a service. */
export function unprotectedSession(level = NEWEST_LEVEL): Session {
  const session = newSession(level);
  if (level >= DEFAULT_PROTECTION_LEVEL)
    session.apply({ kind: 'setProtection', isOn: false, lastResortMs: 0 });
  return session;
}

export const definitionOf = (fields: Partial<Definition> = {}): Definition => ({
  namespace: 'default',
  name: 'web',
  selector: undefined,
  ports: [],
  split: [],
  failover: [],
  minHealthy: 1,
  ...fields,
});

/** A put with the scan that a node would make now. */
export function put({ definitions }: Registry, fields: Partial<Definition> = {}): PutDefinition {
  const definition = definitionOf(fields);
  const scan = runSteps(definitions.scan(definition));
  return {
    kind: 'putDefinition',
    definition,
    ifVersion: 0,
    ifAbsent: false,
    scan,
    memberLimit: MEMBER_LIMIT,
  };
}

/** The follow-up entry that a leader would propose now, if any. */
export const followUp = (
  { definitions }: Registry,
  memberLimit: number,
): CommandBody | undefined =>
  definitions.needsFollowUp(memberLimit)
    ? runSteps(definitions.prepareFollowUp(memberLimit))
    : undefined;

/** Applies follow-up entries until no work remains. */
export function finish(
  {
    registry,
    apply,
  }: { readonly registry: Registry; readonly apply: (body: CommandBody) => unknown },
  memberLimit: number,
): void {
  for (let entries = 0; entries < 1000; entries++) {
    const body = followUp(registry, memberLimit);
    if (body === undefined) return;
    apply(body);
  }
  throw new Error('the follow-up entries do not end');
}

export const undefine = (name = 'web'): CommandBody => ({
  kind: 'deleteDefinition',
  namespace: 'default',
  name,
});

export const subset = (version: string, percent: number): Subset => ({
  selector: selectorOf({ version }),
  percent,
});

export const portMap = (fields: Partial<PortMap>): PortMap => ({
  name: '',
  port: 80,
  targetPort: 0,
  targetName: '',
  ...fields,
});

export const label = (value: string): { readonly metadata: ReadonlyMap<string, string> } => ({
  metadata: new Map([['app', value]]),
});

/** A put that uses every field, for the format tests. */
export const fullPut: PutDefinition = {
  kind: 'putDefinition',
  definition: definitionOf({
    selector: selectorOf({
      ...label('x'),
      services: ['a', 'b'],
      tags: ['t'],
      zone: 'z',
      region: 'r',
    }),
    ports: [portMap({ targetPort: 8080 }), portMap({ name: 'admin', port: 81, targetName: 'ops' })],
    split: [subset('v2', 10), subset('v3', 0)],
    failover: ['west', 'east'],
    minHealthy: 2,
  }),
  ifVersion: 3,
  ifAbsent: false,
  memberLimit: 5000,
  scan: { revision: rev(2 ** 40), instanceIds: ['a-1', 'b-1'] },
};

export const instancesOf = (registry: Registry, service = 'web'): readonly DecodedInstance[] =>
  registry
    .list(selectorOf({ services: [service] }), undefined, NO_LIMIT)
    .records.map(({ encoded }) => decodeInstance(encoded));

/** The weight of each instance that gets traffic. */
export const weightsOf = (registry: Registry, service = 'web'): Record<string, number> =>
  Object.fromEntries(
    instancesOf(registry, service)
      .filter(({ status }) => status === 'healthy')
      .map(({ instanceId, weight }) => [instanceId, weight]),
  );
