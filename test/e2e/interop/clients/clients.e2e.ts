// The conformance suite of the client libraries (docs/reference/client-protocol.md).
// Each scenario drives all clients at once through the same fault.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import { FULL } from '../../../support/scenario.ts';
import * as crashes from './crashes.ts';
import * as discovery from './discovery.ts';
import * as examples from './examples.ts';
import * as go from './go.ts';
import { heartbeatConnection } from './heartbeat-connection.ts';
import { install, type Installation, PROGRAMS } from './installation.ts';
import * as java from './java-package.ts';
import * as faults from './node-faults.ts';
import * as python from './python.ts';
import * as registration from './registration.ts';
import { weightsUnderLoad } from './requests.ts';
import * as restart from './restart.ts';
import * as settings from './settings.ts';
import { FEATURES, supportTable, verifyRow } from './support-table.ts';
import { CLIENTS, generate, shell } from './toolchain.ts';

// Scenarios mostly wait for timeouts.
vi.setConfig({ maxConcurrency: 3 });

const scratch = tempDir('clients');
let setup: Installation;
beforeAll(async () => {
  setup = await install(scratch.path);
});
afterAll(() => scratch[Symbol.dispose]());

describe.concurrent('checks without a cluster', () => {
  test('gofmt and go vet pass', () =>
    shell(
      join(CLIENTS, 'go'),
      `if gofmt -l . "${PROGRAMS}" | grep .; then exit 1; fi; go vet ./...`,
    ));

  test('ruff and mypy pass', () =>
    shell(
      join(CLIENTS, 'python'),
      `set -- src tests ../../examples/fastapi "${PROGRAMS}"
      ruff check --no-cache --config pyproject.toml "$@" "${python.SERVERS}"
      ruff format --no-cache --config pyproject.toml --diff "$@" "${python.SERVERS}"
      mypy --cache-dir /dev/null "$@"`,
      setup.python,
    ));

  test('the generated code matches clients/wire.proto', async () => {
    using fresh = tempDir('generated');
    for (const path of await generate(fresh.path)) {
      const read = (root: string): string => readFileSync(join(root, path), 'utf8');
      expect(read(CLIENTS), `${path}: run npm run gen:clients`).toBe(read(fresh.path));
    }
  });

  test('the application test of the Go guide passes', () => go.guideTest(setup));
});

const SCENARIOS = Object.entries({
  'a frozen node costs no registration and no change': faults.frozenNode,
  'a drain that a request outlasts is reported as incomplete': registration.drainWaits,
  'a killed leader costs no registration and no change': faults.killedLeader,
  'a client starts, serves and stops while the registry is down': faults.outage,
  'a client gets a list without a quorum': faults.noQuorum,
  'a rolling replacement with a leader kill fails no request': registration.rollingReplacement,
  'a lost registration returns with its last status': registration.lostRegistration,
  'a fenced client leaves its successor alone': registration.fencing,
  'a request delays the drain of its instance only, also after a resume':
    discovery.acknowledgements,
  'a watch that is too far behind gets a multi-part state': discovery.largeReset,
  'picks follow weights, filters and splits, including 0 %': discovery.weights,
  'mTLS and tokens work, and a token file can be rotated': settings.credentials,
  'a partitioned node costs no registration and no change': faults.partitionedNode,
  'a token that one node rejects is tried on the next': faults.rejectingNode,
  'a watch that loses its permission keeps its list': settings.lostPermission,
  'a watch leaves a stale node behind a load balancer': faults.staleNodeBehindBalancer,
  'the servers of the guides and FastAPI drain before their port closes': examples.guides,
  'an expiry, a failed check, maintenance and a timeout of 0 hold no request':
    restart.unplannedDepartures,
  'a close is followed by a heartbeat, and a rejection closes no connection': heartbeatConnection,
  'only the first of a series of refusals is held, for 1 s': restart.bridgedRefusals,
  'held requests reach a successor that is slow to listen and to accept': restart.pacedRelease,
  'a killed provider leaves within 1 s, also after a reconnection': crashes.killedProviders,
  'a request waits for the restart of a killed provider': crashes.restartAfterCrash,
  'an instance states its restart timeout, and can wait until it is healthy':
    restart.ownRestartTimeout,
  'a write keeps its request id across retries, and only then': registration.requestIds,
  'a watch resumes at its token, and never shows a partial state': discovery.interruptedReset,
  'a client watches more services than one connection allows': discovery.manyWatches,
  'a node is rejected until the CA file has its intermediate CA': settings.untrustedNode,
  'environment variables apply, and invalid ones are named': settings.environment,
  'the stub examples register on every run': examples.stubs,
  'gunicorn workers each watch with a preloaded client': examples.gunicorn,
  ...python.SCENARIOS,
});

// One group, because vitest finishes a group before it starts the next.
describe.concurrent('the libraries', () => {
  test('Go: go test passes', () => go.ownTests(setup));
  for (const feature of Object.keys(FEATURES))
    test(`support table: ${feature}`, () => verifyRow(feature, setup));
  test('support table: has one row for each feature', () =>
    expect([...supportTable().keys()]).toEqual(Object.keys(FEATURES)));
  for (const [name, run] of SCENARIOS) test(name, () => run(setup));
  test('a crash holds requests for 10 s', FULL, () => restart.crashTimeout(setup));
  test('weights hold under load', FULL, () => weightsUnderLoad(setup));

  const javaTest = test.runIf(process.env['CLIENTS']?.includes('java') ?? true);
  javaTest('Java: the programs of the guide call each other, and deregister', () =>
    java.guide(setup),
  );
  javaTest(
    'Java: the jar has no class or service that an application could also have',
    java.isolation,
  );
  javaTest('Java: held calls are limited, move to a successor and end', () =>
    java.heldCalls(setup),
  );
  javaTest('Java: unused watches end, and start again', FULL, () => java.unusedWatches(setup));
});

describe('Python servers', FULL, () => {
  for (const [name, run] of Object.entries(python.SERVER_SCENARIOS))
    test.concurrent(name, () => run(setup));
});
