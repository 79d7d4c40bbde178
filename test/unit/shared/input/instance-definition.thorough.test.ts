// Parsing of instance files from users, editors and other programs.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { decodeText } from '../../../../src/shared/input/decode-text.ts';
import { readInstanceDefinitions } from '../../../../src/shared/input/instance-definition.ts';

const fromFile = (name: string) =>
  readInstanceDefinitions(decodeText(readFileSync(new URL(`files/${name}`, import.meta.url))));
const plain = (instance_id: string, port = 80) => ({
  service_name: 'app',
  instance_id,
  host: '10.0.0.1',
  port,
});
const AS_WRITTEN = {
  commit: '1234567e3',
  build: '0123456',
  account: '12345678901234567890',
  flags: '0x1F',
  ratio: '1.0',
  since: '2024-03-04',
  on: 'yes',
};

describe('a file', () => {
  test('keeps every value as written, regardless of its YAML type', () => {
    const expected = { ...plain('numbers'), version: '1.10', metadata: AS_WRITTEN };
    expect(fromFile('numbers.yaml')).toEqual([expected]);
  });

  test('keeps JSON numbers as written', () => {
    const text =
      '{"service_name":"s","host":"h","port":1,"version":1.10,"metadata":{"a":12345678901234567890,"b":1E400,"c":-0.0,"d":true}}';
    expect(readInstanceDefinitions(text)).toMatchObject([
      {
        version: '1.10',
        metadata: { a: '12345678901234567890', b: '1E400', c: '-0.0', d: 'true' },
      },
    ]);
  });

  test('with a BOM, in UTF-16, with a string port or in camelCase is read like its plain form', () => {
    expect(fromFile('mark-and-list.yaml')).toEqual([plain('marked')]);
    expect(fromFile('utf-16.json')).toEqual([plain('wide')]);
    expect(fromFile('text-port.json')).toEqual([plain('text-port', 8080)]);
    expect(fromFile('camel-case.json')).toEqual([plain('camel', 8080)]);
  });

  test('in Latin-1 is rejected with the line number, so that no name is stored garbled', () => {
    expect(() => fromFile('latin-1.yaml')).toThrow('line 5 is not UTF-8: save the file as UTF-8');
  });
});

const one = 'service_name: s\nhost: h\nport: 1\n';
const s = { service_name: 's', host: 'h', port: 1 };

describe('an instance', () => {
  test.for([
    ['several documents', `${one}---\n${one}`, [s, s]],
    [
      'merged defaults',
      '- &d {service_name: s, host: h, port: 1}\n- {<<: *d, port: 2}',
      [s, { ...s, port: 2 }],
    ],
    ['CR line endings', one.replaceAll('\n', '\r'), [s]],
    ['a trailing comma', '{"service_name": "s", "host": "h", "port": 1,}', [s]],
    ['nulls, treated as omitted fields', `${one}zone: null\nregion:\nversion: ~\n`, [s]],
    [
      'numbers as spreadsheets and programs print them',
      `${one}weight: 1e2\nttl_ms: 5000.0`,
      [{ ...s, weight: 100, ttl_ms: 5000 }],
    ],
    ['whitespace around values', '{"service_name": " s ", "host": " h", "port": " 1"}', [s]],
    [
      'keys with hyphens and capitals',
      'Service-Name: s\nHOST: h\nport: 1\nttlMs: 5000\n',
      [{ ...s, ttl_ms: 5000 }],
    ],
    [
      'a list with anchors and extra top-level keys',
      'about: ours\nmetadata: &m {a: b}\nname: x\ninstances:\n- {service_name: s, host: h, port: 1, metadata: *m}\n',
      [{ ...s, metadata: { a: 'b' } }],
    ],
    [
      'durations with units',
      `${one}ttl: 1.07 s\nderegister_after_ms: 1h 30 minutes\ncheck: tcp\n`,
      [{ ...s, ttl_ms: 1070, deregister_after_ms: 5_400_000, checks: [{ tcp: {} }] }],
    ],
    ['a !!float tag', `${one}version: !!float 1.10\n`, [{ ...s, version: '1.10' }]],
    ['no content', '', []],
  ] as const)('is read from %s', ([, text, expected]) => {
    expect(readInstanceDefinitions(text)).toEqual(expected);
  });

  test.for([
    ['host: h\nport: 1', 'service_name: is missing: specify the name of the service'],
    ['service_name: s\nhost: h', 'port: is missing: specify the port that clients connect to'],
    [
      'service_name: s\nhost: null\nport: 1',
      'host: is missing: specify the address that clients connect to',
    ],
    ['service: s\nhost: h\nport: 1', 'service: no such field: use service_name'],
    [`${one}id: i`, 'id: no such field: use instance_id'],
    [`${one}metdata: {}`, 'metdata: no such field: use metadata'],
    [`${one}owner: me`, 'owner: no such field; put custom fields in metadata'],
    [
      `${one}serviceName: t`,
      'serviceName: sets service_name again, which service_name already sets',
    ],
    ['service_name: s\nhost: h\nport: 8x', 'port: "8x" is not a whole number, 1 to 65535'],
    ['service_name: s\nhost: h\nport: 0', 'port: "0" is not a whole number, 1 to 65535'],
    ['service_name: s\nhost: http://h\nport: 1', 'host: "http://h" has a scheme: use h'],
    [`${one}tags: a`, 'tags: is a single value: expected a list, as in [a, b]'],
    [`${one}metadata: [a]`, 'metadata: is a list: expected a mapping, as in {a: 1}'],
    [`${one}metadata: {a: [1]}`, 'metadata.a: is a list: expected a string'],
    [`${one}metadata: {a: null}`, 'metadata.a: is null: omit the key, or quote "null"'],
    [`${one}status: up`, 'status: "up" is not one of status_unspecified, starting, healthy'],
    [`[{service_name: s, host: h, port: 1}, {host: h}]`, 'instances[1].service_name: is missing'],
    [
      '{instances: [{service_name: s, host: h, port: 1}], namespace: x}',
      'namespace: is outside the instances: set it in each',
    ],
    [
      '{instances: [{service_name: s, host: h, port: 1}], namspace: x}',
      'namspace: is outside the instances: set it in each',
    ],
    ['text', 'is not an instance: specify service_name, host and port'],
    [`${one}version: !!binary aGk=`, 'binary at line 4, column 10'],
    ['service_name: s\nservice_name: t', 'Map keys must be unique at line 2, column 1'],
    ['{"service_name": "s", "service_name": "t"}', 'Map keys must be unique at line 1'],
    ['a:\n\tb: 1', 'Tabs are not allowed as indentation at line 2'],
    [`${one}ttl: 30`, 'ttl: 30 has no unit: use 30s or 30ms'],
    [`${one}ttl_ms: soon`, 'ttl_ms: invalid duration "soon": use 10s, or 10000 for milliseconds'],
    [`${one}healthcheck: /up`, 'healthcheck: no such field: use checks'],
    ['```yaml\na: b\n```', 'at line 1, column 1'],
    ['{"host": "h",\n// mine\n"port": {}]', 'line 2 is not a comment, which begins with #'],
    ['host:\u00a0h\nport: 1', 'line 1 has a non-standard space'],
  ] as const)('%j is rejected: %s', ([text, problem]) => {
    expect(() => readInstanceDefinitions(text)).toThrow(problem);
  });

  test('in a file that would overwhelm the parser is rejected immediately', () => {
    expect(() => readInstanceDefinitions('['.repeat(5000))).toThrow(
      'is nested too deeply, limit 128 levels',
    );
    const long = `- ${'x'.repeat(8 * 1024 * 1024)}`;
    expect(() => readInstanceDefinitions(long)).toThrow('it has 8388610 characters, limit 8388608');
  });
});

test.for([
  ['weight', 1],
  ['registered_weight', 0],
] as const)('the error for %s names its real range', ([field, min]) => {
  const text = `{service_name: s, host: h, port: 1, ${field}: 1.5}`;
  expect(() => readInstanceDefinitions(text)).toThrow(`${min} to 65535`);
});
