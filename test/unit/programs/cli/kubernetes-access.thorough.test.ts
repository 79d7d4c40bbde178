// How `mirror kubernetes` finds the API server and its credentials, and its dry run.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import {
  kubernetesAccess,
  type KubernetesAccessFlags,
} from '../../../../src/programs/cli/mirror/kubernetes-access.ts';
import { KubernetesClient } from '../../../../src/integrations/kubernetes/api-client.ts';
import { SERVICES } from '../../../../src/integrations/kubernetes/objects.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { anchorsOf } from '../../../../src/shared/net/tls/trust.ts';
import { Certificates } from '../../../support/certificates.ts';
import { run } from '../../../support/cli-run.ts';
import {
  IMPORTED,
  podEndpoint,
  serviceObject,
  sliceObject,
} from '../../../support/kubernetes-objects.ts';
import { until } from '../../../support/poll.ts';
import { ApiStandIn, respond } from '../../../support/kubernetes-stand-in.ts';
import { record, startSite } from '../../integrations/mirror/mirror-fixture.ts';
import { runAt } from './live-cli.ts';

const files = new Certificates();
// As kubectl does, the mirror must accept it without its root.
files.makeIntermediate();
files.issue('server', { hosts: ['kubernetes.test'] });
files.issue('user', { kind: 'client' });
afterAll(() => files[Symbol.dispose]());

const read = (name: string): string => readFileSync(files.path(name), 'utf8');
const inline = (name: string): string => Buffer.from(read(name)).toString('base64');

function write(name: string, text: string | Buffer): string {
  mkdirSync(dirname(files.path(name)), { recursive: true });
  writeFileSync(files.path(name), text);
  return files.path(name);
}

const config = (cluster: string, user: string, server = 'https://127.0.0.1:1'): string => `
current-context: main
contexts: [{name: main, context: {cluster: main, user: main}}]
clusters: [{name: main, cluster: {server: "${server}", ${cluster}}}]
users: [{name: main, user: {${user}}}]`;

let nowMs = 0;
const runtime = { ...systemRuntime, now: () => nowMs };
const warnings: string[] = [];
const warn = (line: string): void => void warnings.push(line);
const access = (flags: KubernetesAccessFlags, environment = {}) =>
  kubernetesAccess(flags, { environment, runtime, warn }, files.directory);

test('the files of KUBECONFIG are merged, and paths are relative to their own file', () => {
  const first = write(
    'first',
    'current-context: 2024\nclusters: null\nusers: [{name: main, user: {token: 123, exec: null}}]',
  );
  const other =
    '{name: 2024, context: {cluster: main, user: main}}, {name: anonymous, context: {cluster: main}}';
  const text = config('certificate-authority: ../ca.crt', 'token: late', '127.0.0.1:1/k8s/c-1/');
  const second = write('more/second', text.replace('contexts: [', `contexts: [${other}, `));
  const environment = {
    KUBECONFIG: [first, files.path('missing'), write('empty', ''), second].join(delimiter),
  };
  const { url, token, tls } = access({}, environment);
  expect([url, token?.(), tls?.()]).toEqual([
    'https://127.0.0.1:1/k8s/c-1',
    '123',
    { ca: read('ca.crt') },
  ]);
  expect(access({ context: 'anonymous' }, environment).token?.()).toBe('');
  expect(access({ kubeconfig: second }, environment).token?.()).toBe('late');
  expect(() => access({ context: 'prod' }, environment)).toThrow(
    'no context "prod": it has 2024, anonymous, main',
  );
});

test("without a kubeconfig the pod's account is used, and its token is rotated", () => {
  write('token', 'one\n');
  const pod = {
    KUBERNETES_SERVICE_HOST: '::1',
    KUBERNETES_SERVICE_PORT: '1',
    HOME: files.path('home'),
  };
  const { url, token, tls } = access({}, pod);
  expect([url, tls?.()]).toEqual(['https://[::1]:1', { ca: read('ca.crt') }]);
  const tokens = ['', 'two'].map((text) => {
    write('token', text);
    nowMs += 2000;
    return token?.();
  });
  expect(tokens).toEqual(['one', 'two']);
  write('home/.kube/config', config('insecure-skip-tls-verify: true', ''));
  expect(access({}, pod).tls?.()).toEqual({ rejectUnauthorized: false });
  expect(() => access({})).toThrow('no kubeconfig found');
  expect(() => access({}, { ...pod, KUBECONFIG: files.path('missing') })).toThrow(
    'KUBECONFIG: no such file',
  );
});

test('a kubeconfig in place of its path is not echoed', () => {
  const text = config('', 'token: secret');
  const problem = /^kubeconfig: no such file: expected the path of a file, not its content$/i;
  expect(() => access({}, { KUBECONFIG: text })).toThrow(problem);
  expect(() => access({ kubeconfig: text })).toThrow(problem);
});

test('a kubeconfig may be UTF-16, as PowerShell writes it', () => {
  const kubeconfig = write('utf16', Buffer.from(`\uFEFF${config('', 'token: one')}`, 'utf16le'));
  expect(access({ kubeconfig }).token?.()).toBe('one');
});

test('plain HTTP gets no credentials', () => {
  const kubeconfig = write('plain', config('', 'token: secret', 'http://127.0.0.1:1'));
  for (const flags of [{ kubeconfig }, { from: '127.0.0.1:1' }]) {
    expect(access(flags)).toEqual({ url: 'http://127.0.0.1:1' });
  }
});

test.for([
  ['exec.apiVersion: use', config('', 'exec: {command: aws}')],
  ['impersonation is not supported', config('', 'token: secret, as: admin')],
  ['proxy-url is not supported', config('proxy-url: "http://secret@127.0.0.1:1"', '')],
  ['config view --raw', config('certificate-authority-data: DATA+OMITTED', '')],
  ['tokenFile: no such file: expected the path', config('', 'tokenFile: secret')],
  ['client-key: no such file', config('', `client-key: ${'secret'.repeat(300)}`)],
  ['tokenFile: cannot read .* it is a directory', config('', 'tokenFile: .')],
  ['expected one token', config('', 'token: Bearer secret')],
  ['set both', config('', 'client-certificate: user.crt')],
  [
    'not that of client-certificate',
    config('', 'client-certificate: user.crt, client-key: server.key'),
  ],
  ['invalid server URL', config('', '', 'https://me:secret@127.0.0.1:1')],
  ['invalid YAML in line 1', 'token: secret: x'],
  ['expected clusters', 'secret'],
  ['no current-context', 'kind: Config'],
] as const)('a kubeconfig is rejected with "%s", without its secrets', ([problem, text]) => {
  const kubeconfig = write('invalid', text);
  expect(() => access({ kubeconfig })).toThrow(new RegExp(`^(?!.*secret).*${problem}`, 's'));
});

test('a dry run over mTLS lists the changes of both sides and makes none', async () => {
  const tls = { ca: anchorsOf(read('ca.crt')), cert: read('server.crt'), key: read('server.key') };
  using server = await ApiStandIn.start({ ...tls, requestCert: true });
  await using site = await startSite();
  server.put(serviceObject('payment', IMPORTED));
  server.put(serviceObject('excluded', IMPORTED));
  server.put(sliceObject('payment', 'pods', [podEndpoint('p', '192.0.2.1')]));
  await site.put(
    record('a'),
    record('b', { host: '192.0.2.2' }),
    record('c', { service_name: 'excluded' }),
  );
  const user = `client-certificate-data: ${inline('user.crt')}, client-key: user.key`;
  const dryRun = (cluster: string) => {
    const path = write('mtls', config(cluster, user, server.url));
    return runAt(
      site.address,
      `mirror kubernetes --name k8s --kubeconfig ${path} --only payment --dry-run --json`,
    );
  };
  const ca = `certificate-authority-data: ${inline('ca.crt')}`;
  expect(await dryRun('')).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('check the certificates'),
  });
  expect((await dryRun(ca)).err).toContain('set tls-server-name');
  expect(JSON.parse((await dryRun(`${ca}, tls-server-name: kubernetes.test`)).out)).toMatchObject({
    changes: [{ action: 'add', instance_id: 'k8s:payment:p' }],
    slices: [{ action: 'add', service_name: 'payment', endpoints: 1 }],
    skipped: [expect.stringMatching(/^import of default\/payment: a: .*loopback/)],
  });
  expect(server.requests.filter((line) => !/^GET .*\/namespaces\/default\//.test(line))).toEqual(
    [],
  );
  expect(await site.statuses('payment')).toBe('a HEALTHY, b HEALTHY');
});

test.for([
  ['--namespace shop', '--only shop/'],
  ['--settle 2m', 'like 30s'],
] as const)('%s is rejected with a usable remedy', async ([flags, remedy]) => {
  expect(await run(`mirror kubernetes --name prod ${flags}`)).toMatchObject({
    exitCode: 2,
    err: expect.stringContaining(remedy),
  });
});

function withPlugin(script: string, url?: string) {
  const exec = {
    apiVersion: 'client.authentication.k8s.io/v1',
    command: process.execPath,
    args: ['-p', script],
    env: [{ name: 'FILE', value: files.path('credential') }],
  };
  const cluster = 'certificate-authority: ca.crt, tls-server-name: kubernetes.test';
  const kubeconfig = write('exec', config(cluster, `exec: ${JSON.stringify(exec)}`, url));
  const api = new KubernetesClient(access({ kubeconfig }, { ROLLCALL_TOKEN: 'secret' }));
  return {
    probe: () => api.probe(SERVICES, '*', new AbortController().signal),
    [Symbol.dispose]: () => api.close(),
  };
}

test('an exec plugin runs again when its token expires or is rejected', async () => {
  using server = await ApiStandIn.start({ cert: read('server.crt'), key: read('server.key') });
  using api = withPlugin('fs.readFileSync(process.env.FILE, "utf8")', server.url);
  const sent: unknown[] = [];
  server.intercept = ({ headers }, response) =>
    sent.push(headers.authorization) === 3 && respond(response, 401, {});
  for (const token of 'abcd') {
    const expirationTimestamp = `${token === 'a' ? 2001 : 2999}-01-01T00:00:00Z`;
    write('credential', JSON.stringify({ status: { token, expirationTimestamp } }));
    nowMs += 1000;
    await api.probe().catch(() => undefined);
  }
  expect(sent).toEqual(['Bearer a', 'Bearer b', 'Bearer b', 'Bearer d']);
});

test.for([
  ['"secret"', /printed no JSON: expected an ExecCredential$/],
  ['console.error("log in"); process.exitCode = 3; "secret"', /failed with 3: log in$/],
] as const)(
  'the failure of the plugin %s is reported without its output',
  async ([script, problem]) => {
    using server = await ApiStandIn.start({ cert: read('server.crt'), key: read('server.key') });
    using api = withPlugin(script, server.url);
    await expect(api.probe()).rejects.toThrow(problem);
  },
);

test("a plugin's prompt is shown while it waits, and it gets no Rollcall token", async () => {
  const file = write('credential', '');
  const script = `process.stderr.write("code " + process.env.ROLLCALL_TOKEN);
    while (!fs.readFileSync(process.env.FILE).length);`;
  using api = withPlugin(script);
  const probed = api.probe().catch(String);
  await until('the prompt', () => warnings.includes('code undefined'));
  writeFileSync(file, 'signed in');
  expect(await probed).toContain('printed no JSON');
});
