// Installs the callers that are not Node programs. The Go and Python clients are those of the build
// under test.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { buildGoDriver, PROGRAMS } from '../../../../interop/clients/installation.ts';
import { cached, digestOf, pipInstall } from '../../../../interop/install.ts';
import { envoy, GRPCIO, PYTHON_CLIENT } from '../../../../interop/xds/installation.ts';

const LIBRARIES = [`grpcio==${GRPCIO}`, 'protobuf==7.37.1', 'h2==4.4.1', 'requests==2.34.2'];

export type Commands = Readonly<Record<'go' | 'python' | 'grpc' | 'envoy', readonly string[]>>;

function goDriver(checkout: string): Promise<string> {
  const source = join(checkout, 'clients/go');
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(go|mod)$/.test(file))
    .toSorted();
  const name = `go-driver-${digestOf(source, ...files)}${digestOf(PROGRAMS, 'driver.go', 'driver_unreleased.go', 'driver_restart.go')}`;
  return cached(name, (cwd) => buildGoDriver(cwd, checkout));
}

const venv = (): Promise<string> =>
  cached(LIBRARIES.join('-').replaceAll('==', '-'), (cwd) => pipInstall(cwd, ...LIBRARIES));

/** `main` is the dist/cli/main.js of a checkout. */
export async function installCallers(main: string): Promise<Commands> {
  const checkout = join(main, '../../..');
  const [proxy, go, environment] = await Promise.all([envoy(), goDriver(checkout), venv()]);
  const python = join(environment, 'bin/python');
  const path = `PYTHONPATH=${join(checkout, 'clients/python/src')}`;
  return {
    go: [join(go, 'driver')],
    python: ['env', path, python, '-B', join(PROGRAMS, 'driver.py')],
    grpc: [python, PYTHON_CLIENT],
    envoy: proxy,
  };
}
