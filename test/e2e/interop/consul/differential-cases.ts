// Fixed requests at the edges of the API: invalid input, wrong methods, unknown ids and
// unsupported features. They run in order, and each one with a body is followed by the removal of `x`.
import { get, put, type Request } from './differential-http.ts';
import type { KnownName } from './differential-known.ts';

const register = (fields: object): Request =>
  put('agent/service/register', { Name: 'x', ...fields });
const catalog = (fields: object): Request =>
  put('catalog/register', { Node: 'x', Address: '127.0.0.9', ...fields });
const showing = (shows: KnownName, ...requests: readonly Request[]): readonly Request[] =>
  requests.map((request) => ({ ...request, shows }));
const filter = (text: string): Request =>
  get(`health/service/web?filter=${encodeURIComponent(text)}`);
const TTL = '1h';

const READ_PATHS =
  `status/leader status/peers agent/self agent/services agent/checks agent/service/web
  agent/health/service/id/web agent/health/service/name/web catalog/datacenters catalog/nodes
  catalog/services catalog/service/web catalog/node/node-a catalog/node-services/node-a
  health/service/web health/checks/web health/node/node-a health/state/any`.split(/\s+/);
const ID_PATHS = `agent/service/deregister agent/service/maintenance agent/check/deregister
  agent/check/pass agent/check/warn agent/check/fail agent/check/update`.split(/\s+/);
const BODY_PATHS = [
  'agent/service/register',
  'agent/check/register',
  'catalog/register',
  'catalog/deregister',
];

export const EXPIRING = register({
  ID: 'web-2',
  Name: 'web',
  Check: { TTL: '2s', Status: 'passing' },
});

export const setup = (target: string): readonly Request[] => [
  put('agent/service/register', { Name: 'web', Port: 80, Tags: ['v1'], Check: { TTL } }),
  put('agent/check/register', {
    Name: 'tcp',
    Notes: 'tcp',
    ServiceID: 'web',
    TCP: target,
    Interval: '1s',
  }),
];

export const CLEANUP: readonly Request[] = [
  put('agent/service/deregister/x'),
  put('agent/check/deregister/x'),
  put('catalog/deregister', { Node: 'x' }),
];

export const fixedCases = (target: string): readonly Request[] => [
  ...READ_PATHS.flatMap((path) => [get(path), put(path), { method: 'DELETE', path }]),
  ...[...ID_PATHS.map((path) => `${path}/web`), ...BODY_PATHS, 'agent/maintenance'].flatMap(
    (path) => [get(path), { method: 'POST', path }],
  ),
  ...BODY_PATHS.flatMap((path) => ['', '{', '[]', '"x"'].map((body) => put(path, body))),
  ...['health/service/', 'health/checks/', 'health/node/', 'health/state/', 'health/state/odd'].map(
    get,
  ),
  ...['catalog/service/', 'catalog/node/', 'kv/a', 'kv/?keys', 'kv/a?recurse', 'odd'].map(get),
  ...`index=x index=-1 wait=x wait=5 passing=x stale&consistent dc=dc2 index=1&wait=10ms near=_agent pretty`
    .split(' ')
    .map((query) => get(`health/service/web?${query}`)),
  ...['', '?enable=', '?enable=x', '?enable=0'].flatMap((query) => [
    put(`agent/service/maintenance/web${query}`),
    put(`agent/maintenance${query}`),
  ]),
  put('agent/check/update/service:web', { Status: 'odd' }),
  put('agent/check/update/service:web', {}),
  put('agent/check/register', { TTL, ServiceID: 'web' }),
  put('agent/check/register', { Name: 'x', ServiceID: 'web' }),
  ...[
    { Name: '' },
    { Odd: 1 },
    { Address: '0.0.0.0' },
    { Address: '::' },
    { Port: 1.5 },
    { Tags: 'a' },
    { Meta: { 'a b': '' } },
    { Meta: { 'consul-a': '' } },
    { Meta: { a: 'v'.repeat(513) } },
    { Weights: { Passing: 0, Warning: 1 } },
    { Weights: { Passing: 65_536 } },
    { enable_tag_override: true },
    { Check: { TTL: 'soon' } },
    { Check: { TTL, Status: 'odd' } },
    { Check: { TTL, deregister_critical_service_after: '1h' } },
    { Check: { TCP: target } },
    { Check: { TTL, TCP: target, Interval: '1s' } },
    { Check: { Name: 'no kind' } },
    { Checks: [{}] },
  ].map(register),
  ...showing(
    'stricter-validation',
    ...[
      { Port: 65_536 },
      { Port: -1 },
      { Address: 'not a host' },
      { Check: { TTL: 10 } },
      { Check: { TTL, CheckID: '_service_maintenance:x' } },
      { Check: { HTTP: `http://${target}/status`, Method: 'DELETE', Interval: '1h' } },
      { Checks: Array.from({ length: 9 }, () => ({ TTL })) },
      { Tags: Array.from({ length: 65 }, (_, position) => `t${position}`) },
    ].map(register),
    put('agent/service/register', '{"Name":"x","Name":"x"}'),
  ),
  ...showing('lenient-input', ...[{ Port: '80' }, { Tags: [1] }].map(register)),
  ...showing(
    'unsupported-registration',
    register({ Connect: { Native: true } }),
    register({ Check: { AliasService: 'web' } }),
  ),
  put('agent/check/register', { Name: 'x', TTL }),
  catalog({}),
  catalog({ Service: { Service: 'x' }, Check: { Name: 'x' } }),
  ...showing(
    'invalid-request-status',
    catalog({ Node: '', Service: { Service: 'x' } }),
    catalog({ Address: '', Service: { Service: 'x' } }),
    catalog({ Service: { ID: 'x' } }),
    put('catalog/deregister', {}),
    put('agent/check/pass/tcp'),
    register({ Check: { Args: ['true'], Interval: '1h' } }),
    ...['Odd == 1', 'Service.Port ==', '(', 'Service.Port == x', 'Service.ID matches "("'].map(
      filter,
    ),
  ),
  ...showing('invalid-request-status', get('agent/service/')),
  ...showing('missing-key-matches', filter('Service.Meta.absent matches "."')),
  ...showing('lenient-filter', filter('Service.ID is empty'), filter('not(Service.Port == 1)')),
  ...showing(
    'unsupported-route',
    ...['coordinate/nodes', 'session/list', 'query'].map(get),
    put('kv/x', 'v'),
  ),
  catalog({ Datacenter: 'dc2', Service: { Service: 'x' } }),
  catalog({ SkipNodeUpdate: true, Service: { Service: 'x' } }),
];
