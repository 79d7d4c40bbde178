// Definition files and Kubernetes Service manifests, as users and kubectl write them.
import { describe, expect, test } from 'vitest';
import { decodeText } from '../../../../src/shared/input/decode-text.ts';
import { readDefinitionFile } from '../../../../src/shared/input/definition-file.ts';

const service = (spec: string, name = 'web'): string =>
  `apiVersion: v1\nkind: Service\nmetadata:\n  name: ${name}\nspec:\n  ${spec.replaceAll('\n', '\n  ')}\n`;
const withPorts = (ports: string): string => service(`selector: {app: web}\nports: [${ports}]`);

function read(text: string) {
  const { entries, warnings } = readDefinitionFile(text);
  const contents = entries.map((entry) => {
    if (entry.kind === 'definition') return entry.definition;
    const { paths: _, ...manifest } = entry.manifest;
    return manifest;
  });
  return { contents, names: entries.map(({ name }) => name), warnings };
}

const WEB = {
  namespace: '',
  name: 'web',
  labels: { app: 'web' },
  ports: [{ name: '', port: 80, target_port: 8080 }],
};

describe('a Service manifest', () => {
  const text = withPorts('{port: 80, targetPort: 8080}');

  test.for([
    ['UTF-8', Buffer.from(text)],
    ['a BOM and CRLF', Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`)],
    ['UTF-16', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['empty documents', Buffer.from(`---\n# Source: empty.yaml\n---\n${text}---\n`)],
  ] as const)('is read with %s', ([, bytes]) => {
    expect(read(decodeText(bytes))).toEqual({ contents: [WEB], names: ['web'], warnings: [] });
  });

  test.for([
    ['{port: 80}', { target_port: 80 }],
    ['{port: 80, targetPort: 0}', { target_port: 80 }],
    ['{port: "80", targetPort: "8080"}', { target_port: 8080 }],
    ['{port: 80, targetPort: http-2}', { target_name: 'http-2' }],
  ] as const)('maps the port %s', ([port, target]) => {
    const ports = [{ name: '', port: 80, ...target }];
    expect(read(withPorts(port)).contents).toEqual([{ ...WEB, ports }]);
  });

  test('keeps label values as written', () => {
    const { contents } = read(service('selector: {v: 1.10, shard: 007, live: true, a.io/b: no}'));
    const labels = { v: '1.10', shard: '007', live: 'true', 'a.io/b': 'no' };
    expect(contents).toEqual([{ ...WEB, labels, ports: [] }]);
  });

  test('lists what it ignores, including UDP ports', () => {
    const ports = '{port: 53, protocol: UDP}, {port: 80, targetPort: 8080, nodePort: 30080}';
    const extra = 'type: NodePort\nsessionAffinity: ClientIP\nfutureField: 1';
    expect(read(service(`selector: {app: web}\nports: [${ports}]\n${extra}`))).toMatchObject({
      contents: [WEB],
      warnings: [
        'Service web: ignored spec.type, spec.sessionAffinity, spec.futureField, spec.ports[0] (UDP port 53), spec.ports[1].nodePort',
      ],
    });
  });

  test('is taken from among other kinds', () => {
    const deployment = 'apiVersion: apps/v1\nkind: Deployment\nspec: {selector: {matchLabels: {}}}';
    const knative = 'apiVersion: serving.knative.dev/v1\nkind: Service\nmetadata: {name: fn}';
    expect(read([deployment, text, knative, deployment].join('\n---\n'))).toMatchObject({
      contents: [WEB],
      warnings: ['skipped other kinds: Deployment (2), Service of serving.knative.dev/v1'],
    });
  });

  test.for([
    [withPorts('{port: 70000}'), 'Service web: spec.ports[0].port: "70000" is not a whole number'],
    [withPorts('{targetPort: 80}'), 'spec.ports[0].port: is missing'],
    [withPorts('{port: 80, targetPort: 80.5}'), 'spec.ports[0].targetPort: "80.5" is not a whole'],
    [withPorts('{port: 80, targetport: 1}'), '[0].targetport: no such field: use targetPort'],
    [withPorts('{port: 80, protocol: HTTP}'), 'spec.ports[0].protocol: "HTTP" is not one of'],
    [service('selectors: {app: web}'), 'spec.selectors: no such field: use selector'],
    [service('selector: {matchLabels: {app: web}}'), 'put the labels directly in spec.selector'],
    [service('selector:\napp: web'), 'spec.selector: is empty'],
    [service('selector: {app: }'), 'spec.selector.app: is null'],
    [`${service('type: ClusterIP')}selector: {app: web}`, 'selector: is not allowed here'],
    [service('selector: {app: web}', '""'), 'entry 1: metadata.name: is missing'],
    ['kind: Service\nmetadata: {name: web}', 'spec: is missing'],
    [text.replace('kind: Service\n', ''), 'kind: is missing'],
    [service('selector: {app: web}', '{{ .Release.Name }}'), 'is a template: render it first'],
  ] as const)('is rejected with the field: %#', ([invalid, message]) => {
    expect(() => read(invalid)).toThrow(message);
  });
});

const item = (name: string, spec: object) => ({
  metadata: { name, namespace: 'default', uid: 'u', resourceVersion: '7', managedFields: [{}] },
  spec: { type: 'ClusterIP', sessionAffinity: 'None', ipFamilies: ['IPv4'], ...spec },
  status: { loadBalancer: {} },
});

describe('kubectl output', () => {
  const items = [
    item('db', { clusterIP: 'None', clusterIPs: ['None'], selector: { app: 'db' } }),
    item('mail', { type: 'ExternalName', externalName: 'mail.example', selector: { app: 'm' } }),
    item('kubernetes', { clusterIP: '10.96.0.1', ports: [{ port: 443, protocol: 'TCP' }] }),
  ];

  test.for([
    { kind: 'List', items: items.map((one) => ({ apiVersion: 'v1', kind: 'Service', ...one })) },
    { kind: 'ServiceList', items },
  ])('is read from a $kind', (list) => {
    expect(read(JSON.stringify({ apiVersion: 'v1', metadata: {}, ...list }))).toMatchObject({
      names: ['db', 'kubernetes'],
      warnings: [
        expect.stringMatching(/^Service default\/mail: skipped.*register mail\.example/),
        expect.stringMatching(/^Service default\/kubernetes: has no spec\.selector/),
        'Service default/kubernetes: ignored spec.clusterIP',
      ],
    });
  });
});

describe('a Definition', () => {
  test('is read in any naming style, with percent signs', () => {
    const text = `
      name: web
      ports: [{port: 80, targetPort: 8080}]
      split: [{selector: {version: 1.10}, percent: 10%}]
      failover: web-west
      min-healthy: 2`;
    expect(read(text).contents).toEqual([
      {
        name: 'web',
        ports: [{ port: 80, target_port: 8080 }],
        split: [{ selector: { version: '1.10' }, percent: 10 }],
        failover: ['web-west'],
        min_healthy: 2,
      },
    ]);
  });

  test.for([
    '[{name: a}, {name: b}]',
    'name: a\n---\nname: b',
    '{"revision": "1", "definitions": [{"name": "a"}, {"name": "b"}], "next_page_token": ""}',
    '{"definition": {"name": "a", "status": {"total": 1}}, "total": 1}\n---\nname: b',
    '{"definition": {"name": "a"}}\n{"definition": {"name": "b"}}\n',
  ])('is read from %j', (text) => {
    expect(read(text).names).toEqual(['a', 'b']);
  });

  test.for([
    ['selector: {tags: [a]}', 'entry 1: name: is missing'],
    ['name: a\nselector: {app: a}', 'definition a: selector.app: no such field; put labels in'],
    ['name: a\nsplit: [{selector: {version: v2}}]', 'split[0].percent: is missing'],
    ['name: a\nsplit: [{selector: {zone: z}, percent: 0.1}]', '"0.1" is not a whole percentage'],
    ['name: a\nversion: v2', 'use selector.version'],
    ['name: a\nfailovers: [b]', 'failovers: no such field: use failover'],
    ['namespace: prod\ndefinitions: [{name: a}]', 'namespace: is not allowed next to definitions'],
    ['NAME  TYPE\nweb   ClusterIP', 'entry 1: is plain text'],
  ] as const)('is rejected with the field: %j', ([text, message]) => {
    expect(() => read(text)).toThrow(message);
  });
});

describe('a document of another kind', () => {
  const other = 'apiVersion: v1\nkind: ConfigMap\ndata:\n  rule: |\n    {{ $labels.job }}\n';
  const web = withPorts('{port: 80, targetPort: 8080}');

  test.for(['labels: {a: b, a: b}', 'a: !!binary YQ==', 'a: *none', 'a: [b'])(
    'cannot fail the file with %s',
    (line) => {
      expect(read(`${other}${line}\n---\n${web}`)).toMatchObject({
        contents: [WEB],
        warnings: ['skipped other kinds: ConfigMap'],
      });
    },
  );

  test('may repeat a key within a List', () => {
    const list = 'kind: List\nitems: [{apiVersion: v1, kind: Secret, data: {a: b, a: c}}]';
    expect(read(`${list}\n---\n${web}`).contents).toEqual([WEB]);
  });

  test('hides neither the error of a Service nor a missing separator', () => {
    expect(() => read(`${other}---\n${withPorts('{name: a}')}`)).toThrow('port: is missing');
    expect(() => read(other + web)).toThrow('Map keys must be unique');
  });
});

test('a null selector is no selector', () => {
  expect(read(service('selector: null\ntype: ClusterIP')).contents).toMatchObject([{ labels: {} }]);
});
