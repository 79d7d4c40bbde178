// An instance without registry code, for `rollcall run`: instance.js ID HOST PORT HEALTH-FILE.
// It prints the source and the status of each health check.
import { readFileSync } from 'node:fs';
import { print } from '../../../../../../support/print.ts';
import { Backend } from '../../../../../interop/xds/backend.ts';
import type { Health } from '../fleet.ts';

/** Keeps calls in flight when an instance leaves. */
const WORK_MS = 30;

const [id = '', host = '', port, healthFile = ''] = process.argv.slice(2);
const backend = await Backend.start(id, { host, port: Number(port), latencyMs: WORK_MS });
backend.statusOf = ({ url, socket: { remoteAddress: source } }) => {
  if (url !== '/healthz') return 200;
  const health = JSON.parse(readFileSync(healthFile, 'utf8')) as Health;
  const status = (health.onlyTo ?? source) === source && health.except !== id ? health.status : 200;
  print(`check from ${source}: ${status}`);
  return status;
};
print('listening');
process.once('SIGTERM', () => void backend.finish().then(() => process.exit(0)));
