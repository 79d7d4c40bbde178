// The samples of the HTTP API. Each of its calls has the same handler as the RPC of that name.
import { http } from '../request.ts';
import type { Sample } from '../sample.ts';
import * as steps from './steps.ts';

const { addExtra, createToken, defineAlias, remove, revokeToken, setStatus, undefine } = steps;

const END_OF_STATE = '"more":false';

const pages: readonly Sample[] = [
  '/',
  '/ui',
  '/console/page.css',
  '/openapi.json',
  '/metrics',
  '/healthz',
  '/readyz',
].map((path) => http(`GET ${path}`));

const lookups: readonly Sample[] = [
  http('GET /v1/instances/subject'),
  http('GET /v1/services'),
  http('GET /v1/services', { as: 'reader' }),
  http('GET /v1/services/*/instances'),
  http('GET /v1/services/*/instances', { as: 'reader' }),
  http('GET /v1/services/*/instances?metadata.app=app-1'),
  http('GET /v1/services/web/instances'),
  http('GET /v1/services/web/instances?page_size=10', { firstPage: true }),
  http('GET /v1/services/web/instances?status=unhealthy'),
  http('GET /v1/services/web/watch', { until: END_OF_STATE }),
  http('GET /v1/services/*/watch', { until: END_OF_STATE, as: 'reader' }),
  http('GET /v1/prometheus/sd'),
  http('GET /v1/prometheus/sd', { as: 'reader' }),
  http('GET /v1/explain/subject'),
  http('GET /v1/services/web/explain'),
  http('GET /v1/history', { firstPage: true }),
  http('GET /v1/history?id=subject'),
  http('GET /v1/history?service=zoo'),
  http('GET /v1/history', { as: 'reader' }),
  http('GET /v1/history?maintenance_host=127.1.0.1'),
  http('GET /v1/callers'),
  http('GET /v1/empty-services'),
  http('GET /v1/agents/maintenance'),
  http('GET /v1/cluster'),
  http('GET /v1/cluster/hour'),
];

const registrations: readonly Sample[] = [
  { ...addExtra(), after: [remove('extra')] },
  { ...steps.addBatch, after: steps.removeBatch },
  { ...remove('extra'), before: [addExtra()] },
  http('PUT /v1/heartbeat/subject'),
  { ...setStatus('subject', 'draining'), after: [setStatus('subject', 'healthy')] },
  {
    ...setStatus('subject', 'draining'),
    label: 'PUT /v1/instances/subject/status with a split',
    before: [steps.splitWeb],
    after: [undefine('web'), setStatus('subject', 'healthy')],
  },
  {
    ...http('PUT /v1/instances/extra/checks/reported', { body: { status: 'passing' } }),
    before: [steps.addReported],
    after: [remove('extra')],
  },
  { ...http('DELETE /v1/empty-services/gone'), before: steps.emptyService },
  http('DELETE /v1/agents/127.0.0.1/maintenance'),
];

const routing: readonly Sample[] = [
  { ...defineAlias, after: [undefine('alias')] },
  { ...undefine('alias'), before: [defineAlias] },
  { ...http('GET /v1/definitions'), before: [defineAlias], after: [undefine('alias')] },
  { ...http('GET /v1/definitions/web'), before: [steps.splitWeb], after: [undefine('web')] },
  http('GET /v1/protection?diagnose=true'),
  {
    ...http('PUT /v1/protection', { body: { protect: 'off' } }),
    after: [http('PUT /v1/protection', { body: { protect: 'on' } })],
  },
  http('POST /v1/protection/preview', { body: { instances: [{ instance_id: 'subject' }] } }),
  http('DELETE /v1/last-resorts/web'),
];

const withToken = { before: [createToken], after: [revokeToken] };

const access: readonly Sample[] = [
  http('GET /v1/tokens'),
  http('GET /v1/tokens/history'),
  { ...createToken, after: [revokeToken] },
  { ...http('PUT /v1/tokens/ci', { body: { allow: ['read:default/web'] } }), ...withToken },
  { ...http('POST /v1/tokens/ci/rotate', { body: {} }), ...withToken },
  { ...revokeToken, before: [createToken] },
];

export const httpRequests: readonly Sample[] = [
  ...pages,
  ...lookups,
  ...registrations,
  ...routing,
  ...access,
];
