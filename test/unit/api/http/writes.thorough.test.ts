// Registration, status changes and deregistration over HTTP, with the body formats that real
// clients send.
import { describe, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startHttpFixture } from './http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());

const plain = { service_name: 'payment', instance_id: 'w1', host: '10.0.0.1', port: 8080 };

/** Returns the stored instance. */
async function stored(id: string): Promise<Record<string, unknown>> {
  const { json } = await http.fetch(`/v1/instances/${id}`);
  return (json as { readonly instance: Record<string, unknown> }).instance;
}

const utf16 = (text: string): Uint8Array => Buffer.from(`\ufeff${text}`, 'utf16le');

describe('request bodies are parsed leniently', () => {
  test.for<readonly [name: string, body: string | Uint8Array, headers?: Record<string, string>]>([
    ['a number as text', JSON.stringify({ ...plain, port: '8080' })],
    [
      'names in camel case',
      '{"serviceName":"payment","instanceId":"w1","host":"10.0.0.1","port":8080}',
    ],
    ['whitespace around a host', JSON.stringify({ ...plain, host: ' 10.0.0.1 ' })],
    ['a byte-order mark', `\ufeff${JSON.stringify(plain)}`],
    ['UTF-16', utf16(JSON.stringify(plain))],
    [
      'a form’s content type',
      JSON.stringify(plain),
      { 'content-type': 'application/x-www-form-urlencoded' },
    ],
    ['a charset', JSON.stringify(plain), { 'content-type': 'application/json; charset=utf-8' }],
    ['an invalid content type', JSON.stringify(plain), { 'content-type': 'json' }],
    ['a response message', JSON.stringify({ instance: plain })],
    [
      'a gRPC request with default values',
      JSON.stringify({ instance: plain, request_id: '', if_generation: '0', if_absent: false }),
    ],
    ['a list of one', JSON.stringify([plain])],
    ['a form', 'service_name=payment&instance_id=w1&host=10.0.0.1&port=8080'],
  ])('%s', async ([, body, headers]) => {
    const { status, json } = await http.send('POST', '/register', body, headers);
    expect([status, json]).toEqual([
      200,
      expect.objectContaining({ generation: expect.any(String) }),
    ]);
    expect(await stored('w1')).toMatchObject(plain);
  });

  test('metadata values keep their exact text', async () => {
    const body = `{"service_name":"payment","instance_id":"w2","host":"h","port":1,"metadata":{"version":1.10,"n":12345678901234567890,"on":true}}`;
    await http.send('POST', '/register', body);
    const metadata = { version: '1.10', n: '12345678901234567890', on: 'true' };
    expect(await stored('w2')).toMatchObject({ metadata });
  });

  test('a form can contain lists and maps', async () => {
    const form =
      'service_name=payment&instance_id=w5&host=h&port=1&tags=a&metadata.team=%C3%A4+b&metadata[n]=1.10&ports.admin=9';
    expect((await http.send('POST', '/register', form)).json).not.toHaveProperty('error');
    const metadata = { team: 'ä b', n: '1.10' };
    expect(await stored('w5')).toMatchObject({ tags: ['a'], metadata, ports: { admin: 9 } });
    await http.send('POST', '/register', `${form}&tags=b`);
    expect(await stored('w5')).toMatchObject({ tags: ['a', 'b'] });
  });

  test('other charsets are decoded if Content-Type names them', async () => {
    const text = JSON.stringify({ ...plain, instance_id: 'w6', metadata: { stadt: 'Zürich' } });
    const body = Buffer.from(text, 'latin1');
    const unnamed = await http.send('POST', '/register', body);
    expect(unnamed.json).toMatchObject({
      error: {
        message:
          'body: line 1 is not UTF-8: save the file as UTF-8, or set its charset in Content-Type',
      },
    });
    const headers = { 'content-type': 'application/json; charset=ISO-8859-1' };
    expect((await http.send('POST', '/register', body, headers)).status).toBe(200);
    expect(await stored('w6')).toMatchObject({ metadata: { stadt: 'Zürich' } });
  });

  test('a status is case-insensitive', async () => {
    await http.send('POST', '/register', { ...plain, instance_id: 'w3', status: 'Starting' });
    expect(await stored('w3')).toMatchObject({ status: 'starting' });
    await http.send('PUT', '/instances/w3/status', { status: 'HEALTHY' });
    expect(await stored('w3')).toMatchObject({ status: 'healthy' });
    await http.send('PUT', '/instances/w3/status', { maintenance: 'ON', reason: 'disk' });
    expect(await stored('w3')).toMatchObject({ status: 'unhealthy', maintenance: true });
    const only = { status: 'status_unspecified', maintenance: 'off' };
    expect((await http.send('PUT', '/instances/w3/status', only)).status).toBe(200);
    expect(await stored('w3')).toMatchObject({ status: 'healthy', maintenance: false });
    await http.send('PUT', '/instances/w3/status', { maintenance: true });
    await http.send('PUT', '/instances/w3/status', { maintenance: false });
    expect(await stored('w3')).toMatchObject({ status: 'healthy', maintenance: false });
  });

  test('a drain may use the gRPC form', async () => {
    await http.send('POST', '/register', { ...plain, instance_id: 'w7' });
    const drains = [{ timeout_ms: 1000 }, {}].map((drain) => ({ status: 'draining', drain }));
    for (const body of drains) {
      const { json } = await http.send('PUT', '/instances/w7/status', body);
      expect(json).toMatchObject({ watchers_pending: 0 });
    }
    const drain = { timeout: 1 };
    const { json } = await http.send('PUT', '/instances/w7/status', { status: 'draining', drain });
    expect(json).toMatchObject({ error: { message: expect.stringContaining('use timeout_ms') } });
  });

  test('the namespace comes from the query string if the body has none', async () => {
    await http.send('POST', '/register?namespace=prod', { ...plain, instance_id: 'w4' });
    expect((await http.fetch('/instances/w4?namespace=prod')).status).toBe(200);
    expect((await http.fetch('/instances/w4')).status).toBe(404);
  });
});

describe('invalid input is rejected with the field name and a remedy', () => {
  test.for<readonly [body: unknown, field: string, message: string]>([
    ['service_name=payment&port=8080', 'host', 'host: is missing: specify the address'],
    [
      '--x\r\nContent-Disposition: form-data',
      'body',
      'body: multipart forms are not supported: send JSON',
    ],
    ['', 'body', 'body: is empty: send an instance'],
    [
      '{service_name: payment}',
      'body',
      'body: is not valid JSON: Quoted object key expected but got',
    ],
    [`'{"a":1}'`, 'body', "body: begins with ', which"],
    ['['.repeat(50_000), 'body', 'body: is nested too deeply, limit 128 levels'],
    [new Uint8Array([0x7b, 0xff, 0x7d]), 'body', 'body: line 1 is not UTF-8'],
    [[plain, plain], 'body', 'body: has 2 instances: send one, or use /v1/register/batch'],
    ['"payment"', 'body', 'body: is not an instance'],
    [{ ...plain, port: 'http' }, 'port', 'port: "http" is not a whole number, 1 to 65535'],
    [{ ...plain, servicePort: 1 }, 'servicePort', 'servicePort: no such field'],
    [{ ...plain, service_name: 'Pay' }, 'service_name', 'service_name: has a capital letter'],
    [{ ...plain, instance_id: undefined }, 'instance_id', 'instance_id: is missing'],
    [
      { ...plain, host: 'http://a:1' },
      'host',
      'host: "http://a:1" has a scheme: use a, and 1 as the port',
    ],
    [{ ...plain, metadata: { a: [1] } }, 'metadata.a', 'metadata.a: is a list: expected a string'],
    [{ instance: plain, if_absent: true }, 'if_absent', 'use /v1/register?if_absent=true'],
    [{ instance: plain, ifGeneration: '1' }, 'ifGeneration', '/v1/register?if_generation='],
    [{ ...plain, if_absent: true }, 'if_absent', 'use /v1/register?if_absent=true'],
    [{ instance: plain, request_id: 'a' }, 'idempotency-key', 'must be sent as a header'],
    [{ service: { name: 'a', port: 1 } }, 'body', 'body: is a Consul service definition'],
  ])('%j', async ([body, field, message]) => {
    const { status, json } = await http.send('POST', '/v1/register', body);
    expect(status).toBe(400);
    expect(json).toMatchObject({ error: { code: 'invalid_argument', reason: '', field } });
    expect((json as { readonly error: { message: string } }).error.message).toContain(message);
  });

  test.for([
    ['/register?if_absnt=true', 'if_absnt: no such field: use if_absent'],
    ['/register?if_absent=maybe', 'if_absent: "maybe" is not true or false'],
    ['/register?namespace=a&namespace=b', 'namespace: is a list: expected a string'],
  ])('%s', async ([path, message]) => {
    const { json } = await http.send('POST', path ?? '', plain);
    expect(json).toMatchObject({ error: { message } });
  });

  test('conflicting namespaces in the query string and the body', async () => {
    const { json } = await http.send('POST', '/register?namespace=a', { ...plain, namespace: 'b' });
    expect(json).toMatchObject({ error: { field: 'namespace' } });
  });

  test('a body on a route that takes none', async () => {
    const { status, json } = await http.send('DELETE', '/instances/w1', { reason: 'bye' });
    expect([status, json]).toMatchObject([400, { error: { field: 'body' } }]);
  });

  test('a missing status', async () => {
    const { json } = await http.send('PUT', '/instances/w1/status', {});
    expect(json).toMatchObject({ error: { field: 'status' } });
  });
});

describe('conditional and idempotent writes', () => {
  test('an if_absent conflict names the existing instance', async () => {
    await http.send('POST', '/register', { ...plain, instance_id: 'h1' });
    const other = { ...plain, instance_id: 'h1', port: 9 };
    const { status, json } = await http.send('POST', '/register?if_absent=true', other);
    expect(status).toBe(409);
    expect(json).toMatchObject({
      error: {
        code: 'already_exists',
        message: expect.stringContaining('payment at 10.0.0.1:8080'),
      },
    });
  });

  test('a stale generation changes nothing', async () => {
    await http.send('POST', '/register', { ...plain, instance_id: 'h2' });
    for (const [method, path, body] of [
      ['DELETE', '/instances/h2?generation=1', undefined],
      ['PUT', '/instances/h2/status', { status: 'draining', generation: '1' }],
      ['POST', '/register?if_generation=1', { ...plain, instance_id: 'h2', port: 9 }],
    ] as const) {
      const { status, json } = await http.send(method, path, body);
      expect([status, json]).toMatchObject([409, { error: { reason: 'generation' } }]);
    }
    expect(await stored('h2')).toMatchObject({ port: 8080, status: 'healthy' });
  });

  test('a retry with the same Idempotency-Key gets the first response', async () => {
    const headers = { 'idempotency-key': 'once' };
    const one = { ...plain, instance_id: 'h3' };
    const first = await http.send('POST', '/register', one, headers);
    await http.send('DELETE', '/instances/h3');
    expect((await http.send('POST', '/register', one, headers)).json).toEqual(first.json);
    expect((await http.fetch('/instances/h3')).status).toBe(404);
    const { json } = await http.send('POST', '/register', { ...one, port: 9 }, headers);
    expect(json).toMatchObject({ error: { field: 'idempotency-key' } });
  });

  test('retrying the creation of a token with an expiry date returns the same token', async () => {
    const body = { name: 'ci', allow: 'read:*', expires: '2100-01-01', secret: 'x'.repeat(32) };
    const make = () => http.send('POST', '/v1/tokens', body, { 'idempotency-key': 'dated' });
    const first = await make();
    const end = String(Date.UTC(2100, 0, 1));
    expect(first.json).toMatchObject({ grant: { expires_at_ms: end } });
    expect((await make()).json).toEqual(first.json);
    const past = await http.send('PUT', '/v1/tokens/ci', { expires: '2026-01-01' });
    expect(past.json).toMatchObject({
      error: { message: 'expires: "2026-01-01" is in the past: 2026-01-01 00:00 UTC' },
    });
  });

  test('deregistering an unknown instance removes nothing', async () => {
    const { status, json } = await http.send('DELETE', '/instances/nobody');
    expect([status, json]).toMatchObject([200, { existed: false }]);
  });
});

test('a batch is atomic, and its errors identify the instance', async () => {
  const batch = [1, 2].map((port) => ({ ...plain, instance_id: `batch-${port}`, port }));
  const { json } = await http.send('POST', '/register/batch', [...batch, { ...plain, host: '' }]);
  expect(json).toMatchObject({ error: { field: 'instances[2].host' } });
  expect((await http.fetch('/instances/batch-1')).status).toBe(404);
  expect((await http.send('POST', '/register/batch', batch)).json).toMatchObject({
    generations: [expect.any(String), expect.any(String)],
  });
});

test.for(['/register', '/registry/register/batch'])(
  '%s keeps JSON in metadata as text',
  async (path) => {
    const metadata = {
      list: '["a",1.10,true]',
      none: 'null',
      map: '{"metadata":{"a":1}}',
      n: '1.0',
    };
    const pairs = Object.entries(metadata).map(([key, value]) => `"${key}": ${value}`);
    const id = `json${path.length}`;
    const body = `{"metadata": {${pairs.join()}}, ${JSON.stringify({ ...plain, instance_id: id }).slice(1)}`;
    await http.send('POST', path, path.endsWith('batch') ? `[${body.padEnd(70_000)}]` : body);
    expect(await stored(id)).toMatchObject({ metadata });
  },
);

test.for(['/ui', '/ui/'])('%s leads to the console', async (path) => {
  expect((await fetch(`${http.url}${path}`)).url).toBe(`${http.url}/`);
});
