// All fuzz targets, for the tests and for `npm run suite -- fuzz`.
import { configTargets } from './config-targets.ts';
import { consulTargets } from './consul-target.ts';
import { dnsTargets } from './dns-target.ts';
import { fileTargets } from './file-targets.ts';
import { http2Targets } from './http2-targets.ts';
import { logTargets } from './log-targets.ts';
import { ruleTargets } from './rule-targets.ts';
import type { Target } from './target.ts';
import { textTargets } from './text-targets.ts';
import { wireTargets } from './wire-targets.ts';

export const targets: readonly Target[] = [
  ...logTargets,
  ...fileTargets,
  ...wireTargets,
  ...http2Targets,
  ...dnsTargets,
  ...ruleTargets,
  ...textTargets,
  ...configTargets,
  ...consulTargets,
];
