// Turns the flags of `rollcall agent --docker` into an engine and the settings of its records.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ComposeProject } from '../../../integrations/docker/compose-project.ts';
import { DEFAULT_ENGINE_URL, Engine } from '../../../integrations/docker/engine.ts';
import { isSelected, type ServicePattern } from '../../../integrations/mirror/service-pattern.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { readTextFile } from '../../../shared/input/text-file.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import type { ContainerSettings } from '../../agent/containers/container-record.ts';
import type { CliContext } from '../context.ts';

export interface DockerFlags {
  readonly docker?: string | true;
  readonly dockerNetwork?: string;
  readonly dockerProject?: string;
  readonly dockerOnly?: readonly ServicePattern[];
  readonly host?: string;
  readonly namespace?: string;
  readonly ttlMs: number;
}

/** Docker and Podman create these files in their containers. */
const CONTAINER_MARKERS = ['/.dockerenv', '/run/.containerenv'];

/** Undefined without `--docker`. Throws ConfigError. */
export function engineOf(
  { docker, dockerNetwork, dockerProject, dockerOnly }: DockerFlags,
  { environment }: CliContext,
): Engine | undefined {
  if (dockerNetwork === '') throw new ConfigError('--docker-network: is empty: name a network');
  if (dockerProject === '') throw new ConfigError('--docker-project: is empty: name a project');
  if (dockerProject !== undefined && dockerNetwork !== undefined)
    throw new ConfigError('--docker-project: chooses the networks itself: remove --docker-network');
  if (docker === undefined) {
    if (dockerProject !== undefined) throw new ConfigError('--docker-project: requires --docker');
    if (dockerNetwork !== undefined) throw new ConfigError('--docker-network: requires --docker');
    if (dockerOnly !== undefined) throw new ConfigError('--docker-only: requires --docker');
    return undefined;
  }
  const url = docker === true ? environment['DOCKER_HOST'] || DEFAULT_ENGINE_URL : docker;
  if (url.startsWith('tcp:') && environment['DOCKER_TLS_VERIFY']) {
    const fix = "run the agent on the engine's host, with its socket";
    throw new ConfigError(`DOCKER_TLS_VERIFY: TLS to the engine is not supported: ${fix}`);
  }
  try {
    return new Engine(docker === true ? 'DOCKER_HOST' : '--docker', url);
  } catch (error) {
    throw new ConfigError(messageOf(error));
  }
}

/** Set if the `docker` command may show another engine than the one that the agent follows. */
export function contextWarning(
  { docker }: Pick<DockerFlags, 'docker'>,
  environment: CliContext['environment'],
): string | undefined {
  if (docker !== true || environment['DOCKER_HOST']) return undefined;
  const name = environment['DOCKER_CONTEXT'] || currentContext(environment);
  if (!name || name === 'default') return undefined;
  const fix = 'pass the endpoint from `docker context ls` to --docker';
  return `the agent uses ${DEFAULT_ENGINE_URL}, not the Docker context ${name}: ${fix}`;
}

function currentContext(environment: CliContext['environment']): string | undefined {
  const directory = environment['DOCKER_CONFIG'] || join(environment['HOME'] ?? '/', '.docker');
  try {
    const text = readTextFile(join(directory, 'config.json'));
    return (JSON.parse(text) as { currentContext?: string }).currentContext;
  } catch {
    // Docker also uses the default context then.
    return undefined;
  }
}

/** `address` is the agent's own. */
export function containerSettings(
  flags: DockerFlags,
  engine: Engine,
  address: string,
): ContainerSettings {
  const isOnHost = engine.isLocal && !CONTAINER_MARKERS.some((file) => existsSync(file));
  return {
    address,
    host: flags.host ?? (isOnHost ? address : undefined),
    network: flags.dockerNetwork,
    project: flags.dockerProject ? new ComposeProject(flags.dockerProject) : undefined,
    namespace: flags.namespace ?? '',
    ttlMs: flags.ttlMs,
    isAllowed: (namespace, service) => isSelected(flags.dockerOnly ?? [], namespace, service),
  };
}
