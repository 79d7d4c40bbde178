// Puts a marker in every field that can hold a secret, and a token in every field that must not,
// then searches everything that a real node returns, logs and stores.
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../src/shared/model/levels/command-levels.ts';
import { runAt } from '../programs/cli/live-cli.ts';
import { freePorts } from '../../support/free-ports.ts';
import { pollUntil } from '../../support/poll.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { everyRoute, everyRpc, fetchText, type Fields, withTextInEachField } from './every-call.ts';

const MARKER = 'marker-of-a-check-secret';
/** From this and a request id, a token can be derived. */
const GRANT_SECRET = 'secret-of-a-grant-'.repeat(2);
/** Stored as given: credentials for the checked service, and the owner's own data. */
const OPAQUE = /\.(?:(?:headers|metadata)\.value|http\.body)$/;

interface Target {
  readonly client: Client;
  readonly url: string;
  /** Port of a server that fails every check. */
  readonly checkedPort: number;
}
/** Responses, labelled by call. */
type Responses = [call: string, text: string][];

test('secrets appear in no read-only response, error, log, metric, data file or backup', async () => {
  const checked = createServer((request, response) => {
    response.writeHead(500).end(JSON.stringify([request.url, request.headers]));
  });
  await once(checked.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void checked.close());
  const [httpPort, consulPort] = await freePorts(2);
  const flags = [
    `--listen-http=127.0.0.1:${httpPort}`,
    `--listen-consul=127.0.0.1:${consulPort}`,
    '--log-level=trace',
  ];
  await using cluster = await ProcessCluster.start({ nodes: 1, flags });
  const node = await cluster.waitForLeader();
  const client = new Client(node.clientAddress, credentials.createInsecure());
  onTestFinished(() => client.close());
  const { port: checkedPort } = checked.address() as AddressInfo;
  const target = { client, url: `http://127.0.0.1:${httpPort}`, checkedPort };
  const rollcall = (token: string, line: string) =>
    runAt(node.clientAddress, line, { environment: { ROLLCALL_TOKEN: token } });
  await pollUntil(async () => (await node.status()).command_level === NEWEST_LEVEL, {
    what: 'the newest command level',
    timeoutMs: 30_000,
  });
  await rollcall('', 'token bootstrap');
  // The runbook for a lost token, in a shell whose ROLLCALL_TOKEN still names the lost file.
  const lost = join(cluster.directory, 'lost.token');
  const replaced = await rollcall(lost, `token bootstrap --data-dir ${node.dataDir}`);
  expect(replaced).toMatchObject({ exitCode: 0 });
  const admin = replaced.out;
  const created = await fetchText(`${target.url}/v1/tokens`, {
    method: 'POST',
    headers: { authorization: `Bearer ${admin}` },
    body: JSON.stringify({ name: 'http', allow: 'read:*' }),
  });
  expect(created).toMatch(/"cache-control","no-store".*rct_/s);
  const reader = (await rollcall(admin, 'token create reader --allow read:*')).out;
  const leaked = (await rollcall(admin, 'token create leaked --allow read:*')).out;

  // Two versions of one instance and a removed one, so that the history has every kind of entry.
  const check = (n: number): string =>
    `--host 127.0.0.1 --port ${checkedPort} --check /up?key=${MARKER}${n} --check-header x-key:${MARKER} --check-failures 1`;
  const first = await rollcall(admin, `register --service pay --id pay ${check(1)} --json`);
  await rollcall(admin, `register --service pay --id pay ${check(2)}`);
  await rollcall(admin, `register --service pay --id gone ${check(3)}`);
  await rollcall(admin, 'deregister gone');
  await pollUntil(async () => (await rollcall(admin, 'explain pay')).out.includes('500'), {
    what: 'a failed check',
    timeoutMs: 30_000,
  });
  expect((await rollcall(admin, 'get pay --json')).out).toContain(MARKER);

  const reads = await readEverything(target, reader, JSON.parse(first.out).revision);
  const redacted = new Set(
    reads.filter(([, text]) => text.includes('[redacted]')).map(([call]) => call),
  );
  expect(redacted.size).toBeGreaterThanOrEqual(11);
  const misplaced = [
    ...(await misplaceOverGrpc(target, admin, leaked)),
    ...(await misplaceOverHttp(target, admin, leaked)),
    ...(await readOverConsul(`http://127.0.0.1:${consulPort}`, leaked)),
  ];
  expect(misplaced.length).toBeGreaterThan(200);

  const backup = join(cluster.directory, 'backup');
  expect(await rollcall(admin, `snapshot save ${backup}`)).toMatchObject({ exitCode: 0 });
  const later = await readEverything(target, reader, '0');
  await node.kill('SIGTERM');
  const files = readdirSync(node.dataDir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  const stored = [backup, ...files].map((path): Responses[number] => [
    path,
    readFileSync(path, 'latin1'),
  ]);
  const exposed: Responses = [...reads, ...later, ['log', readFileSync(node.logFile, 'utf8')]];

  const tokens = [admin, reader, leaked].map((token) => token.slice(4));
  expect(containing(exposed, [MARKER, GRANT_SECRET, ...tokens])).toEqual([]);
  expect(containing([...misplaced, ...stored], [GRANT_SECRET, ...tokens])).toEqual([]);
  // Positive control: the search finds stored data.
  expect(containing(stored, [MARKER]).length).toBeGreaterThanOrEqual(2);
});

const normalize = (text: string): string => text.toLowerCase().replaceAll(/[_-]/g, '');

/** Also finds a secret that was truncated, lower-cased, or rewritten as a DNS label. */
function containing(responses: Responses, secrets: readonly string[]): readonly string[] {
  const parts = secrets.map((secret) => normalize(secret).slice(0, 14));
  return responses
    .map(([call, text]) => [call, normalize(text)] as const)
    .filter(([, text]) => parts.some((part) => text.includes(part)))
    .map(([call]) => call);
}

async function readEverything(
  { client, url }: Target,
  token: string,
  past: string,
): Promise<Responses> {
  const responses: Responses = [];
  const subjects = [{ instance_id: 'pay' }, { instance_id: 'gone' }, { service_name: 'pay' }];
  for (const rpc of everyRpc()) {
    for (const read of [{}, { consistency: 'STALE' }, { at_revision: past }]) {
      for (const subject of subjects) {
        responses.push([
          rpc.name,
          await rpc.call(client, token, { ...subject, selector: {}, read }),
        ]);
      }
    }
  }
  const routes = (await everyRoute(url)).filter(({ method }) => method === 'GET');
  const paths = routes.flatMap(({ path }) => [`/v1${path}`, path]);
  const headers = { authorization: `Bearer ${token}` };
  for (const path of [...paths, '/metrics', '/healthz', '/readyz', '/']) {
    for (const name of path.includes('{') ? ['pay', 'gone'] : ['']) {
      for (const query of ['', `?at_revision=${past}`]) {
        const address = url + path.replaceAll(/\{\w+\}/g, name) + query;
        responses.push([path.replace('/v1', ''), await fetchText(address, { headers })]);
      }
    }
  }
  return responses;
}

/** A valid value for the fields that any request requires, so that only the token is wrong. */
function validFields({ checkedPort: port }: Target): Fields {
  const checks = [{ http: {} }];
  const instance = { service_name: 'other', instance_id: 'other', host: '127.0.0.1', port };
  return {
    ...instance,
    instance: { ...instance, checks },
    instances: [instance],
    beats: [{ instance_id: 'other' }],
    status: 'HEALTHY',
    selector: {},
    name: 'other',
    allow: ['read:*'],
    member: {
      node_id: 'n2',
      peer_address: `127.0.0.1:${port}`,
      client_address: `127.0.0.1:${port}`,
    },
  };
}

async function misplaceOverGrpc(target: Target, admin: string, token: string): Promise<Responses> {
  const responses: Responses = [];
  const { client } = target;
  const rpcs = everyRpc();
  const register = rpcs.find(({ name }) => name.endsWith('/Register'));
  const valid = validFields(target);
  const reads: Promise<unknown>[] = [];
  for (const rpc of rpcs) {
    for (const [field, request] of withTextInEachField(rpc.request, valid, token)) {
      if (OPAQUE.test(field)) continue;
      // So that there is an instance to change.
      await register?.call(client, admin, valid);
      const call = rpc
        .call(client, admin, request as Fields)
        .then((text) => responses.push([rpc.name + field, text]));
      // As a revision, the token makes a read wait 10 s for it, so these calls overlap.
      if (field.includes('.read.')) reads.push(call);
      else await call;
    }
  }
  await Promise.all(reads);
  const create = rpcs.find(({ name }) => name.endsWith('/CreateGrant'));
  const derived = { name: 'derived', allow: ['read:*'], request_id: 'r', secret: GRANT_SECRET };
  expect(await create?.call(client, admin, derived)).toContain('rct_');
  return responses;
}

/** Sends the token in the query string, and also where an id or a filter belongs. */
function readOverConsul(url: string, token: string): Promise<Responses> {
  const paths = ['health/service/pay?', 'health/state/any?', 'session/list?', `kv/${token}?`];
  paths.push(`agent/service/${token}?`, `catalog/nodes?filter=Meta.a.${token}==1&`);
  return Promise.all(
    paths.map(async (path, at): Promise<Responses[number]> => {
      return [`Consul ${at}`, await fetchText(`${url}/v1/${path}token=${token}`, {})];
    }),
  );
}

async function misplaceOverHttp(target: Target, admin: string, token: string): Promise<Responses> {
  const responses: Responses = [];
  const valid = validFields(target);
  for (const { method, path, parameters, body: schema } of await everyRoute(target.url)) {
    const names = Object.keys(schema?.properties ?? {});
    const fields = Object.fromEntries(
      Object.entries(valid).filter(([name]) => names.includes(name)),
    );
    const validBody = schema?.items === undefined ? schema && fields : valid['instances'];
    const send = async (
      what: string,
      { name = 'other', query = '', headers = {}, body = validBody },
    ) => {
      const address = `${target.url}/v1${path.replaceAll(/\{\w+\}/g, name)}${query}`;
      const init = {
        method,
        headers: { authorization: `Bearer ${admin}`, ...headers },
        body: body === undefined ? null : JSON.stringify(body),
      };
      responses.push([`${method} ${path} ${what}`, await fetchText(address, init)]);
    };
    await send('unknown parameter', { query: `?${token}=${token}` });
    for (const { name, in: location } of parameters) {
      if (location === 'path') await send(name, { name: token });
      else if (location === 'header') await send(name, { headers: { [name]: token } });
      else await send(name, { query: `?${name}=${token}` });
    }
    for (const [field, body] of schema ? withTextInEachField(schema, validBody, token) : []) {
      if (!OPAQUE.test(field)) await send(field, { body });
    }
  }
  return responses;
}
