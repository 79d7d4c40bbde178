// Fuzz target for the bodies of Consul's writes. What is accepted must also read back as registered.
import { deepStrictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { instanceInput } from '../../../src/integrations/consul/api/writes/instance-writes.ts';
import { parseInstance } from '../../../src/core/registry/index.ts';
import { healthEntry } from '../../../src/integrations/consul/format/entries.ts';
import {
  instanceOf,
  registeredCheck,
  registrationOf,
} from '../../../src/integrations/consul/format/registration.ts';
import * as requests from '../../../src/integrations/consul/format/requests.ts';
import { readAgentService } from '../../../src/integrations/consul/format/service-definition.ts';
import { InputError } from '../../../src/shared/model/values/input-error.ts';
import { parseRawJson, type RawValue } from '../../../src/shared/input/raw-value.ts';
import { RegistryError } from '../../../src/shared/model/protocol/registry-error.ts';
import { defaultLimits as limits } from '../../support/default-limits.ts';
import { mutated } from './mutation.ts';
import { type Target, target, unlessRejected } from './target.ts';

const checks = [
  { HTTP: 'https://u:p@localhost:1/a?b', Header: { Host: ['h'], A: ['b'] }, Interval: '1m30s' },
  { CheckID: 'c', Name: 'n', ServiceID: 'w', TTL: 5e9, Status: 'warning', Notes: 'n' },
  { GRPC: '[::1]:2/s', GRPCUseTLS: true, Interval: '1s', Timeout: '1.5s' },
];
const service = {
  ID: 'w',
  Address: 'Host.',
  Port: 1,
  Tags: ['a', '', 'a'],
  Meta: { k: 'v' },
  Weights: { Passing: 2, Warning: 0 },
  TaggedAddresses: { lan: { Address: 'a', Port: 1 } },
};
const samples = [
  { ...service, Name: 'W_b', Checks: checks },
  {
    Node: 'n',
    Address: 'h',
    Service: { ...service, Service: 'w' },
    Check: { CheckID: 'c', ServiceID: 'w' },
  },
  { Node: 'n', ServiceID: 'w' },
  { Status: 'passing', Output: 'o' },
  ...checks,
].map((sample) => JSON.stringify(sample));

const VALUE = /(?<=[:[])(?:"[^"]*"|\d+|true)/g;

/** A sample in which one scalar is replaced, so that the text stays valid JSON. */
const withOtherValue = fc
  .tuple(
    fc.oneof(fc.constant(samples[0] ?? ''), fc.constantFrom(...samples)),
    fc.nat(),
    fc.oneof(fc.string({ unit: 'binary' }), fc.string(), fc.jsonValue({ maxDepth: 2 })),
  )
  .map(([text, choice, value]) => {
    let remaining = choice % (text.match(VALUE)?.length ?? 1);
    return text.replaceAll(VALUE, (old) => (remaining-- === 0 ? JSON.stringify(value) : old));
  });

function register(body: RawValue): void {
  const definition = readAgentService('', body);
  const address = '127.0.0.7';
  const placement = { source: 'consul', namespace: 'default', agent: address, address };
  const base = registrationOf(definition, placement, limits);
  const registered = definition.checks.map((one) => registeredCheck(one, base, address, limits));
  const registration = { ...base, checks: registered };
  parseInstance('instance', instanceInput(registration), limits);
  const state = { status: 'healthy', maintenance: false, generation: 1, revision: 1 } as const;
  const { Service, Checks } = healthEntry({ ...instanceOf(registration), ...state }, [], 'dc1');
  const { id, name, tags, weights } = definition;
  deepStrictEqual(
    [Service.ID, Service.Service, Service.Address, Service.Tags, Service.Weights],
    [id, name, definition.address, tags, weights],
  );
  const listed = Checks.slice(1).map(({ CheckID }) => CheckID);
  deepStrictEqual(listed.toSorted(), definition.checks.map((check) => check.id).toSorted());
  // Consul's order ignores case.
  const folded = listed.map((one) => one.toLowerCase());
  deepStrictEqual(folded, folded.toSorted());
}

const READERS = [
  register,
  requests.readCheckRegistration,
  requests.readCheckUpdate,
  requests.readCatalogRegistration,
  requests.readCatalogDeregistration,
];

export const consulTargets: readonly Target[] = [
  target({
    name: 'consul-bodies',
    what: "the JSON bodies of Consul's agent and catalog writes",
    cases: fc.oneof(withOtherValue, mutated(samples.map((text) => Buffer.from(text))).map(String)),
    async run(text) {
      const body = await unlessRejected(() => parseRawJson(text), Error);
      if (body === undefined) return;
      for (const read of READERS) {
        await unlessRejected((): unknown => read(body), InputError, RegistryError);
      }
    },
  }),
];
