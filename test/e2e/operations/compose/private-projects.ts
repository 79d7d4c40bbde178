// Compose projects on a private host that has the stack's images.
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { buildImage } from './first-start.ts';
import { images } from './images.ts';
import { PrivateHost } from './private-host.ts';
import { stockImages } from './stock-images.ts';
import type { Shell, Trial } from './trial.ts';

export interface PrivateProject {
  /** The checkout is at ../rollcall, and at ./rollcall as in the guide. */
  readonly directory: string;
  readonly shell: Shell;
  /** Writes the Compose file, and an override file with `services`. */
  readonly define: (file: string, services?: object) => void;
}

export interface BootedHost {
  readonly host: PrivateHost;
  readonly projectOf: (name: string) => PrivateProject;
}

const LOGS =
  'for name in $(docker ps -a --format {{.Names}}); do echo $name; docker logs -n 20 $name 2>&1; docker logs -t $name 2>&1 | grep FAILED | tail -n 5; done';

/** The host ends with the test. */
export async function bootHost(trial: Trial): Promise<BootedHost> {
  const { cluster, print } = trial;
  const { ROLLCALL_IMAGE: image = images.local } = process.env;
  if (image === images.local) await buildImage(trial);
  const temp = tempDir('host');
  symlinkSync(repositoryRoot(), join(temp.path, 'rollcall'));
  const host = new PrivateHost(temp.path);
  const variables = `export DOCKER_HOST=${host.url} ROLLCALL_IMAGE=${image} ROLLCALL_NETWORK=; unset ROLLCALL_PROXY_IMAGE`;
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail')
      print(await cluster.run(`${variables}\n${LOGS}`).catch(String));
    await host.powerOff();
    temp[Symbol.dispose]();
  });
  print(`private host: Docker ${await host.boot()}`);
  await cluster.run(`docker save ${image} ${stockImages().join(' ')} | docker -H ${host.url} load
    docker -H ${host.url} tag ${image} rollcall:local`);
  const projectOf = (name: string): PrivateProject => {
    const directory = join(temp.path, name);
    if (!existsSync(directory)) {
      mkdirSync(directory);
      symlinkSync(repositoryRoot(), join(directory, 'rollcall'));
    }
    return {
      directory,
      shell: (commands) =>
        cluster.run(`cd '${directory}'; unset COMPOSE_PROJECT_NAME; ${variables}\n${commands}`),
      define(file, services = {}) {
        writeFileSync(join(directory, 'compose.yaml'), file);
        writeFileSync(join(directory, 'compose.override.yaml'), JSON.stringify({ services }));
      },
    };
  };
  return { host, projectOf };
}
