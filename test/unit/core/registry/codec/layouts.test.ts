// Fixes the position of each field in the declared formats, because a reordered layout still
// round-trips. The golden file may only grow: stored bytes feed the state hash.
import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import type { ArrayCodec } from '../../../../../src/shared/msgpack/codec.ts';
import {
  type Fields,
  MalformedArrayError,
  pack,
  unpack,
} from '../../../../../src/shared/msgpack/positional.ts';
import * as definitions from '../../../../../src/core/registry/codec/definition-codec.ts';
import * as changes from '../../../../../src/core/registry/codec/grant-change-codec.ts';
import { healthCodec } from '../../../../../src/core/registry/codec/health-codec.ts';
import * as records from '../../../../../src/core/registry/codec/record-codec.ts';
import {
  type ApplyResult,
  commandBodyCodec,
  type CommandKind,
  resultCodec,
} from '../../../../../src/core/registry/index.ts';
import { hex } from '../fixtures.ts';

const item = ['ns', 'web', 'id', 2, 30, Uint8Array.of(7)];
const ref = ['ns', 'id', 20];
const checkResult = [3, 'output', 21, 22, 'n1'];
const rules = [[5, 'ns', 'web']];
const selector = [['api'], ['tag'], [['key', 'value']], 'zone', 'region', 'v1'];
const definition = ['ns', 'web', selector, [['http', 80, 81, 'to']], [[selector, 10]], ['next'], 2];
const holder = ['ns', 'id', 'web', 'host', 80, 21];
const grant = pack([1, 20, [2], rules, 21, 22, 'creator', '']);

const COMMANDS: Record<CommandKind, readonly Fields[]> = {
  register: [
    [1, item, 20],
    [1, [...item, ['up']], 20, true],
  ],
  registerBatch: [
    [
      2,
      [
        [...item, ['up'], true],
        [...item, [], 12],
      ],
    ],
  ],
  deregister: [
    [3, ...ref, 'why'],
    [3, ...ref, 'why', true],
  ],
  setStatus: [
    ...[0, 1, 2, 3].map((lifecycle) => [4, ...ref, lifecycle, (lifecycle + 1) % 3, 'why']),
    [4, ...ref, 3, 0, 'why', null, true],
  ],
  expire: [
    [5, [ref]],
    [5, [ref], 'checks_failed'],
  ],
  recordChecks: [
    [6, [[...ref, 'up', ...checkResult]]],
    [6, [[...ref, '_candidate', ...checkResult, null, 23, 24]]],
    [6, [[...ref, '_connection', ...checkResult, null, null, null, 1]]],
  ],
  markMissedTtl: [[0], [21], [21, 5], [21, 5, 0], [21, null, 2]].map((times) => [
    7,
    [[...ref, ...times]],
  ]),
  allocateVirtualAddresses: [[8, 256, 24]],
  followNode: [[17, 'ns', 'agent']],
  resolveDefinitions: [null, [7, ['a']]].map((scan) => [16, 500, [['ns', 'web', 3, scan]]]),
  makeGrant: [[1, 'digest'], [2], [3, ['::1/128']]].map((credential, purpose) => [
    9,
    'ci',
    credential,
    rules,
    20,
    'request',
    purpose,
  ]),
  changeGrant: [
    [10, 'ci', rules, []],
    [10, 'ci', [], [0]],
    [10, 'ci', [], [], ['digest', 20]],
  ],
  revokeGrant: [[11, 'ci']],
  putDefinition: [
    [12, definition, 20, true, 21, ['id'], 22],
    [12, [...definition, null, [true, 23]], 20, true, 21, ['id'], 22, true],
  ],
  deleteDefinition: [
    [13, 'ns', 'web'],
    [13, 'ns', 'web', 20],
    [13, 'ns', 'web', 20, null, true],
    [13, 'ns', 'web', null, null, null, true],
  ],
  reportCheck: [
    ...[1, 2, 3].map((status) => [14, ...ref, 'up', status, 'output']),
    [14, ...ref, 'up', 1, 'output', true],
  ],
  setAgentMaintenance: ['why', '', null, true].map((change) => [15, 'ns', 'agent', change]),
  setProtection: [true, false, null].map((isOn) => [18, isOn, 20]),
  startProtection: [0, 1, 2].map((origin) => [19, true, origin]),
  retireService: [[23, 'ns', 'web', 3]],
  endLastResort: [[20, 'ns', 'web']],
};

const RESULTS: Record<ApplyResult['kind'], readonly Fields[]> = {
  registered: [
    [1, 20, [21]],
    [1, 20, [21], [22, [holder]]],
  ],
  deregistered: [[2, 20, true]],
  statusSet: [[3, 20]],
  expired: [[4, 20, 21]],
  notFound: [[5, 20]],
  generationNotCurrent: [[6, 20, 21]],
  requestIdReused: [[7, 20]],
  wouldEmpty: [[18, 20, ['ns', 'web', ['id'], 21]]],
  tooManyInstances: [[8, 20, 21]],
  taken: [[9, 20, holder]],
  updated: [[10, 20, 21]],
  granted: [[11, 20]],
  revoked: [[12, 20, true]],
  notGranted: [0, 1, 2].map((why) => [13, 20, why]),
  unknownCaller: [[14, 20]],
  denied: [0, 1, 2, 3, 4, 5].map((permission) => [15, 20, permission, 'ns/web']),
  definitionWritten: [[16, 20, 21, [1, 2, 3, ['next'], [4], true, 5, 'actor']]],
  definitionRejected: [0, 1, 2, 3, 4].map((why) => [17, 20, why, 21]),
};

const HEALTHS = [
  [0, [['up'], ['ttl', [1, null, null]]]],
  [
    20,
    [
      ['up', ...checkResult],
      ['ttl', ...checkResult, [1, 2, 3]],
    ],
    23,
  ],
  [20, [], null, [3, 5, 6, 2, true, 7, true]],
  [0, [], 4, [3, 5, 6, null, true, null, null, true]],
  [0, [], 4, [5, 5, 6]],
  [20, [], null, [0, 5, 6, null, null, null, null, null, true]],
  [20, [], null, [6, 5, 0]],
];

/** Checks the samples, and returns a line with the bytes and the decoded value of each. */
function stored<T>(
  store: (value: T) => Uint8Array,
  load: (bytes: Uint8Array) => T,
  ...samples: readonly Fields[]
): readonly string[] {
  return samples.map((fields) => {
    const bytes = pack(fields);
    const value = load(bytes);
    expect(hex(store(value))).toBe(hex(bytes));
    expect(() => load(pack([...fields, []]))).toThrow(MalformedArrayError);
    const decoded = inspect(value, { depth: null, sorted: true });
    return `${hex(bytes)} ${decoded.replaceAll(/\s+/g, ' ')}\n`;
  });
}

const packed = <T>({ encode, decode }: ArrayCodec<T>, samples: readonly Fields[]) =>
  stored(
    (value: T) => pack(encode(value)),
    (bytes) => decode(unpack(bytes)),
    ...samples,
  );

test('commands, results and records keep their bytes, and reject an unknown field', async () => {
  const entry = [1, 'fingerprint', 21, 22, [3, 20]];
  const entries = [entry, [...entry, 0], [...entry, 23, 'web']];
  const lines = [
    packed(commandBodyCodec, Object.values(COMMANDS).flat()),
    packed(resultCodec, Object.values(RESULTS).flat()),
    packed(healthCodec, HEALTHS),
    stored(records.storeDeduplicationEntry, records.loadDeduplicationEntry, ...entries),
    stored(records.storeAgentMaintenance, records.loadAgentMaintenance, [1, 'why'], [1, 'why', 0]),
    stored(records.storeOverride, records.loadOverride, [1, 20, 21], [1, 20, 21, 'address']),
    stored(records.storeVirtualService, records.loadVirtualService, [1, 2, 3, ['admin', 4], 5, 6]),
    stored(records.storeRange, records.loadRange, [1, 256, 24]),
    stored(records.storeService, records.decodeLastRemovalRevision, [1, 20]),
    stored(definitions.storeDefinition, definitions.loadDefinition, [
      1,
      definition,
      20,
      true,
      21,
      'actor',
      22,
    ]),
    ...[[], [true, [1]], [null, [2, 0]]].map((added) =>
      stored(definitions.storeChange, definitions.loadChange, [
        1,
        20,
        21,
        22,
        23,
        'actor',
        'from',
        definition,
        24,
        true,
        ...added,
      ]),
    ),
    stored(changes.storeGrantChange, (bytes) => changes.loadGrantChange('a/change/24', bytes), [
      1,
      'ci',
      23,
      'actor',
      'from',
      grant,
      null,
    ]),
  ];
  await expect(lines.flat().join('')).toMatchFileSnapshot('../golden/layouts.txt');
});
