// Detects the host's Docker engine and compose version, or explains what is missing.
import { spawnSync } from 'node:child_process';

export interface Engine {
  readonly kind: 'engine';
  /** The compose command: `docker compose` (v2) or `docker-compose` (v1). */
  readonly compose: readonly [program: string, ...words: string[]];
  /** The engine and compose versions, for the report. */
  readonly versions: string;
}

export interface NoEngine {
  readonly kind: 'none';
  /** Why no engine is available, and how to install one. */
  readonly reason: string;
}

/** Undefined if the program fails. */
export function outputOf(program: string, ...args: string[]): string | undefined {
  const { status, stdout } = spawnSync(program, args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: 60_000,
  });
  return status === 0 ? stdout.trim() : undefined;
}

/** Undefined if no engine is running. */
const engineVersion = (): string | undefined =>
  outputOf('docker', 'version', '--format', '{{.Server.Version}}');

/** Prefers compose v2, which users have, to v1, which Debian packages. */
export function findEngine(): Engine | NoEngine {
  const engine = engineVersion();
  if (engine === undefined) {
    const reason =
      'no Docker engine is running. Install one (Debian: apt-get install docker.io docker-compose) and start it (dockerd), as a user with access to it';
    return { kind: 'none', reason };
  }
  const v2 = outputOf('docker', 'compose', 'version', '--short');
  if (v2 !== undefined) {
    const versions = `Docker ${engine}, compose ${v2}`;
    return { kind: 'engine', compose: ['docker', 'compose'], versions };
  }
  const v1 = outputOf('docker-compose', 'version', '--short');
  if (v1 !== undefined) {
    const versions = `Docker ${engine}, docker-compose ${v1}`;
    return { kind: 'engine', compose: ['docker-compose'], versions };
  }
  const reason =
    'an engine runs, but neither `docker compose` nor docker-compose is installed (Debian: apt-get install docker-compose)';
  return { kind: 'none', reason };
}

/** A bash function that makes `docker compose` work if only docker-compose is installed. */
export function shellFunctions({ compose: [program] }: Engine): string {
  if (program === 'docker') return '';
  return 'docker() { if [ "$1" = compose ]; then shift; command docker-compose "$@"; else command docker "$@"; fi; }\n';
}
