// Random service definitions, and the instance attributes that they select by. Shared by the
// simulator and the chaos workload. Drafts are JSON, so that a plan can be saved.
import type { Random } from '../../src/shared/lib/random.ts';
import type { ModelDefinition, ModelSelector } from './checkers/definition-checker.ts';

export interface SelectorDraft {
  readonly services?: readonly string[];
  readonly tags?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
  readonly version?: string;
  readonly zone?: string;
}

export interface DefinitionDraft extends Pick<ModelDefinition, 'name' | 'failover' | 'minHealthy'> {
  readonly selector: SelectorDraft | undefined;
  readonly ports: readonly (ModelDefinition['ports'][number] & { readonly port: number })[];
  readonly split: readonly { readonly selector: SelectorDraft; readonly percent: number }[];
}

const pick = <T>(random: Random, choices: readonly T[]): T =>
  choices[random.integer(0, choices.length)] as T;

const REMOTE = { 'rollcall.datacenter': 'west' };

export function drawAttributes(random: Random) {
  return {
    metadata: { app: pick(random, ['x', 'x', 'y']), ...pick(random, [{}, {}, {}, REMOTE]) },
    tags: pick(random, [[], [], ['canary']]),
    version: pick(random, ['v1', 'v2', 'v3']),
    zone: pick(random, ['a', 'b']),
    weight: pick(random, [1, 7, 100, 100, 1000]),
  };
}

const subset = (version: string, percent: number) => ({ selector: { version }, percent });

const SPLITS: readonly DefinitionDraft['split'][] = [
  [],
  [],
  [],
  [subset('v2', 10)],
  [subset('v2', 100)],
  [subset('v1', 0)],
  [subset('v1', 0), subset('v2', 100)],
  [subset('v1', 1), subset('v2', 99)],
  [{ selector: { tags: ['canary'] }, percent: 5 }, subset('v3', 0), subset('v1', 45)],
];

/** Instances have one of the named ports p0 and p1. */
const PORTS: readonly DefinitionDraft['ports'][] = [
  [],
  [{ name: '', port: 80, targetPort: 8443, targetName: '' }],
  [{ name: 'web', port: 80, targetPort: 0, targetName: 'p0' }],
  [
    { name: 'web', port: 80, targetPort: 0, targetName: '' },
    { name: 'admin', port: 81, targetPort: 0, targetName: 'p1' },
  ],
];

/**
 * `sources` are the services with registered instances. Only the others get port maps, which change
 * a virtual address's ports. With `scope`, a selector matches only instances with this metadata.
 */
export function drawDefinition(
  random: Random,
  name: string,
  sources: readonly string[],
  scope: Readonly<Record<string, string>> = {},
): DefinitionDraft {
  const others = sources.filter((source) => source !== name);
  const selectors: readonly (SelectorDraft | undefined)[] = [
    undefined,
    { metadata: { app: 'x', ...scope } },
    { metadata: { app: 'y', ...scope }, zone: 'a' },
    { metadata: { ...REMOTE, ...scope } },
    { services: [pick(random, others)] },
    { services: others.toSorted(), version: 'v2' },
  ];
  const selector = pick(random, selectors);
  const mapsPorts = selector !== undefined && !sources.includes(name);
  return {
    name,
    selector,
    ports: mapsPorts ? pick(random, PORTS) : [],
    split: pick(random, SPLITS),
    failover: pick(random, [[], others, others.toReversed(), [pick(random, others)]]),
    minHealthy: pick(random, [1, 2, 4, 8]),
  };
}

export const selectorFrom = ({ metadata = {}, ...fields }: SelectorDraft): ModelSelector => ({
  services: [],
  tags: [],
  version: '',
  zone: '',
  region: '',
  ...fields,
  metadata: new Map(Object.entries(metadata)),
});
