// Turns the flags of `rollcall agent --docker` into an engine and the settings of its records.
import { existsSync } from 'node:fs';
import { DEFAULT_ENGINE_URL, Engine } from '../../../integrations/docker/engine.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import type { ContainerSettings } from '../../agent/containers/container-record.ts';
import type { CliContext } from '../context.ts';

export interface DockerFlags {
  readonly docker?: string | true;
  readonly dockerNetwork?: string;
  readonly host?: string;
  readonly namespace?: string;
  readonly ttlMs: number;
}

/** Docker and Podman create these files in their containers. */
const CONTAINER_MARKERS = ['/.dockerenv', '/run/.containerenv'];

/** Undefined without `--docker`. Throws ConfigError. */
export function engineOf(
  { docker, dockerNetwork }: DockerFlags,
  { environment }: CliContext,
): Engine | undefined {
  if (dockerNetwork === '') throw new ConfigError('--docker-network: is empty: name a network');
  if (docker === undefined) {
    if (dockerNetwork !== undefined) throw new ConfigError('--docker-network: requires --docker');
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
    namespace: flags.namespace ?? '',
    ttlMs: flags.ttlMs,
  };
}
