// Building instances from flags and files.
import { describe, expect, test } from 'vitest';
import {
  instanceFromFlags,
  instancesFromFile,
} from '../../../../src/programs/cli/options/instance-input.ts';
import { ConfigError } from '../../../../src/shared/config/config-error.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { defaultInstanceId } from '../../../../src/shared/model/instance/defaults.ts';

function fromFile(text: string, namespace?: string) {
  const context = new FakeContext();
  context.files.set('f', text);
  return instancesFromFile('f', namespace, context);
}

describe('flags', () => {
  test('define an instance, with an id made of service, host, port and eight hex digits', () => {
    const flags = {
      service: 'payment',
      host: '10.0.0.1',
      port: 8080,
      tag: ['a', 'b'],
      meta: ['k=v', 'x=a=b'],
    };
    expect(instanceFromFlags(flags, undefined, new FakeContext())).toEqual({
      service_name: 'payment',
      instance_id: 'payment-10.0.0.1-8080-00000001',
      host: '10.0.0.1',
      port: 8080,
      tags: ['a', 'b'],
      metadata: { k: 'v', x: 'a=b' },
    });
  });

  test('omit unset fields, so that the registry defaults apply', () => {
    const flags = {
      service: 's',
      host: 'h',
      port: 1,
      id: 'i',
      status: 'starting',
      serviceVersion: '2',
      ttlMs: 5000,
    } as const;
    expect(instanceFromFlags(flags, 'prod', new FakeContext())).toEqual({
      namespace: 'prod',
      service_name: 's',
      instance_id: 'i',
      host: 'h',
      port: 1,
      status: 'STARTING',
      version: '2',
      ttl_ms: 5000,
      tags: [],
      metadata: {},
    });
  });

  test('accept check shorthands, and explain an invalid one', () => {
    const flags = { service: 's', host: 'h', port: 80, check: ['http:/up', 'tcp', 'grpc:a.B'] };
    const withTimeout = { ...flags, deregisterAfterMs: 5 };
    expect(instanceFromFlags(withTimeout, undefined, new FakeContext())).toMatchObject({
      checks: [{ http: { path: '/up' } }, { tcp: {} }, { grpc: { service: 'a.B' } }],
      deregister_after_ms: 5,
    });
    expect(() =>
      instanceFromFlags({ ...flags, check: ['ping'] }, undefined, new FakeContext()),
    ).toThrow(
      '--check: "ping" is not a valid check: use http:/healthz, tcp, grpc:my.Service or reported:10s',
    );
  });

  test('are rejected by name if the host is missing or metadata is not a pair', () => {
    const context = new FakeContext();
    expect(() => instanceFromFlags({ service: 's', port: 1 }, undefined, context)).toThrow(
      /^--host: required/,
    );
    const flags = { service: 's', host: 'h', port: 1, meta: ['x'] };
    expect(() => instanceFromFlags(flags, undefined, context)).toThrow(
      '--meta: "x" is not key=value',
    );
  });

  test('normalize a pasted host, and derive the id from the result', () => {
    const flags = { service: 's', host: '[2001:DB8::1]', port: 80 };
    expect(instanceFromFlags(flags, undefined, new FakeContext())).toMatchObject({
      host: '2001:db8::1',
      instance_id: 's-2001:db8::1-80-00000001',
    });
    const url = { ...flags, host: 'http://web:80' };
    expect(() => instanceFromFlags(url, undefined, new FakeContext())).toThrow(
      '--host: "http://web:80" has a scheme: use web, and 80 as the port',
    );
  });

  test('define named ports', () => {
    const flags = { service: 's', host: 'h', port: 80, namedPort: ['admin=9000', 'grpc=9001'] };
    expect(instanceFromFlags(flags, undefined, new FakeContext()).ports).toEqual({
      admin: 9000,
      grpc: 9001,
    });
    for (const wrong of ['admin', '=1', 'admin=x', 'admin=0', 'admin=65536', 'a=1=2']) {
      const invalid = { ...flags, namedPort: [wrong] };
      expect(() => instanceFromFlags(invalid, undefined, new FakeContext())).toThrow(
        `--named-port: "${wrong}" is not name=port, as in admin=9000`,
      );
    }
  });

  test('keep the id within its limit for a long host', () => {
    const id = defaultInstanceId(
      { service_name: 's', host: 'h'.repeat(253), port: 65_535 },
      'abcdef01',
    );
    expect(id).toHaveLength(128);
    expect(id).toMatch(/^s-h+-65535-abcdef01$/);
  });
});

describe('a file', () => {
  test('contains one instance or a list, as YAML or JSON', () => {
    const one = { service_name: 's', host: 'h', port: 1, instance_id: 'i' };
    expect(fromFile(JSON.stringify(one))).toEqual([one]);
    expect(fromFile('- {service_name: s, host: h, port: 1, instance_id: i}')).toEqual([one]);
    expect(fromFile('service_name: s\nhost: h\nport: 1\n')).toEqual([
      { ...one, instance_id: 's-h-1-00000001' },
    ]);
  });

  test('may be --json output, for read-modify-write', () => {
    const printed = {
      service_name: 's',
      host: 'h',
      port: 1,
      instance_id: 'i',
      status: 'healthy',
      lifecycle: 'serving',
      generation: '12',
    };
    const expected = { ...printed, status: 'HEALTHY', lifecycle: 'SERVING' };
    expect(fromFile(JSON.stringify({ revision: '3', instance: printed }))).toEqual([expected]);
    expect(fromFile(JSON.stringify({ revision: '3', instances: [printed] }))).toEqual([expected]);
  });

  test('inherits --namespace, and rejects a conflicting namespace', () => {
    const text =
      '[{service_name: s, host: h, port: 1}, {service_name: s, host: h, port: 1, namespace: own}]';
    expect(fromFile(text).map((instance) => instance.namespace)).toEqual([undefined, 'own']);
    expect(fromFile(text, 'own').map((instance) => instance.namespace)).toEqual(['own', 'own']);
    expect(fromFile(text, '').map((instance) => instance.namespace)).toEqual([undefined, 'own']);
    expect(() => fromFile(text, 'prod')).toThrow(
      '--namespace: prod conflicts with f, which sets namespace own for s: remove one of them',
    );
    expect(() => fromFile(text, 'prod')).toThrow(ConfigError);
  });

  test.for([
    ['', '--file: f contains no instances'],
    ['[]', '--file: f contains no instances'],
    ['text', '--file: f is not an instance: specify service_name, host and port'],
    [
      '{service_name: s, host: h}',
      '--file: f: port: is missing: specify the port that clients connect to',
    ],
    [
      '[{service_name: s, host: h, port: 1}, {host: h, port: 1}]',
      '--file: f: instances[1].service_name: is missing: specify the name of the service',
    ],
    ['{a: [', '--file: f cannot be read: Flow sequence in block collection must be'],
    [
      `[${'{service_name: s, host: h, port: 1},'.repeat(1001)}]`,
      '--file: f contains 1001 instances, limit 1000',
    ],
  ] as const)('%.60j is rejected: %s', ([text, problem]) => {
    expect(() => fromFile(text)).toThrow(problem);
    expect(() => fromFile(text)).toThrow(ConfigError);
  });
});

describe('the restart timeout of a file', () => {
  const instance = 'service_name: a\nhost: h\nport: 1\nmetadata: {team: x}\n';

  test.for(['restart_timeout: 10s', 'restart-timeout: "10 s"', 'restartTimeoutMs: 10000'])(
    'is stored in the metadata: %s',
    (line) => {
      const [read] = fromFile(instance + line);
      expect(read?.metadata).toEqual({ team: 'x', 'rollcall.restart-timeout-ms': '10000' });
      expect(read).not.toHaveProperty('restart_timeout_ms');
    },
  );

  test.for([
    ['10', 'use 10s or 10ms'],
    ['2h', 'use at most 1h'],
    ['soon', 'invalid duration'],
  ])('is rejected with a remedy: %s', ([value, remedy]) => {
    expect(() => fromFile(`${instance}restart_timeout: ${value}`)).toThrow(remedy);
  });
});
