// Fuzz targets for the cost of validating access rules and health checks.
import { parseChecks } from '../../../src/shared/model/instance/check-rules.ts';
import { RegistryError } from '../../../src/shared/model/protocol/registry-error.ts';
import { EMPTY_HTTP_TARGET, type HttpTarget } from '../../../src/core/registry/index.ts';
import { normalizePem } from '../../../src/shared/text/pem.ts';
import { parseRules } from '../../../src/shared/input/access-rules.ts';
import { InputError } from '../../../src/shared/model/values/input-error.ts';
import { defaultLimits } from '../../support/default-limits.ts';
import { checkOf } from '../../unit/core/registry/fixtures.ts';
import { growthTarget } from './growth.ts';
import { type Target, unlessRejected } from './target.ts';

const fieldsWith = (text: string): readonly Partial<HttpTarget>[] => [
  { path: text },
  { method: text },
  { host: text },
  { expectedStatuses: text },
  { headers: new Map([[text, 'a']]) },
  { headers: new Map([['a', text]]) },
  { tlsServerName: text },
  { tlsCa: text },
];

export const ruleTargets: readonly Target[] = [
  growthTarget({
    name: 'access-rules',
    what: 'the cost of parsing the rules of a grant',
    seeds: ['register,deregister:payments/* read:*', 'read = shop / web*; dns:a/b c/d'],
    pieces: [' ', '*', 'read,', 'read+', 'all ', '/b ', ':', '"'],
    run: (input) => unlessRejected(() => parseRules('allow', [input.toString()]), InputError),
  }),
  growthTarget({
    name: 'check-fields',
    what: 'the cost of validating the fields of a health check',
    seeds: ['/up?a=b', '200 - 299,4xx', '[::1]:80', '-----BEGIN A-----\nAA==\n-----END A-----'],
    pieces: [' ', '-----BEGIN A-----', '200,', '\\'],
    async run(input) {
      const text = input.toString();
      normalizePem(text);
      for (const fields of fieldsWith(text)) {
        const target = { ...EMPTY_HTTP_TARGET, tls: true, ...fields };
        const check = { ...checkOf('http', { target }), initialStatus: 0 };
        await unlessRejected(() => parseChecks('checks', [check], defaultLimits), RegistryError);
      }
    },
  }),
];
