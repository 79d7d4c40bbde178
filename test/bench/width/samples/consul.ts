// The samples of the Consul-compatible API.
import { consul } from '../request.ts';
import type { Action, Sample } from '../sample.ts';

const get = (path: string): Action => consul(`GET /v1/${path}`);
const put = (path: string, body?: object): Action => consul(`PUT /v1/${path}`, { body });

/** The node of the instance `subject`. */
export const NODE = 'ip-127-1-0-1';

const catalog: readonly Sample[] = [
  ...['health/service/web?passing', 'health/service/zoo', 'health/checks/web'].map(get),
  ...[`health/node/${NODE}`, 'health/state/any', 'health/state/critical'].map(get),
  ...['catalog/services', 'catalog/service/web', 'catalog/nodes', 'catalog/datacenters'].map(get),
  ...[`catalog/node/${NODE}`, `catalog/node-services/${NODE}`].map(get),
  ...['status/leader', 'status/peers', 'agent/self', 'agent/members'].map(get),
  get('catalog/services?filter=ServiceMeta.app == "app-1"'),
  consul('GET /v1/catalog/services', { as: 'reader' }),
  consul('GET /v1/catalog/nodes', { as: 'reader' }),
  ...['GET', 'PUT', 'DELETE'].map((method) => consul(`${method} /v1/kv/key`, { status: 501 })),
];

const Check = { CheckID: 'beat', TTL: '1h', Status: 'passing' };
const register = put('agent/service/register', { ID: 'local', Name: 'web', Port: 80, Check });
const deregister = put('agent/service/deregister/local');
const registerCheck = put('agent/check/register', {
  ID: 'disk',
  Name: 'disk',
  ServiceID: 'local',
  TTL: '1h',
});

/** Each needs the agent's own instance of `web`. */
const agent: readonly Sample[] = [
  ...['agent/services', 'agent/checks', 'agent/service/local'].map(get),
  ...['agent/health/service/id/local', 'agent/health/service/name/web'].map(get),
  ...['pass', 'warn', 'fail'].map((status) => put(`agent/check/${status}/beat`)),
  put('agent/check/update/beat', { Status: 'warning' }),
  put('agent/service/maintenance/local?enable=true'),
  registerCheck,
].map((action) => ({ ...action, before: [register], after: [deregister] }));

const Service = { ID: 'external', Service: 'web', Port: 80 };
const catalogRegister = put('catalog/register', { Node: 'db', Address: '127.3.0.2', Service });
const catalogDeregister = put('catalog/deregister', { Node: 'db' });

const writes: readonly Sample[] = [
  { ...register, after: [deregister] },
  { ...deregister, before: [register] },
  { ...put('agent/check/deregister/disk'), before: [register, registerCheck], after: [deregister] },
  {
    ...put('agent/maintenance?enable=true'),
    before: [register],
    after: [put('agent/maintenance?enable=false'), deregister],
  },
  { ...catalogRegister, after: [catalogDeregister] },
  { ...catalogDeregister, before: [catalogRegister] },
];

export const consulRequests: readonly Sample[] = [...catalog, ...agent, ...writes];
