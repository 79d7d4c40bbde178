// Reads a container's `rollcall.*` labels. An image can carry labels, so none of them runs a
// command or names another host.
import { readCheckText } from '../../shared/input/check-definition.ts';
import { MAX_WEIGHT } from '../../shared/model/instance/defaults.ts';
import { MIRROR_SERVICE } from '../../shared/model/mirror/mirror-status.ts';
import {
  MAX_RESTART_TIMEOUT_MS,
  RESTART_TIMEOUT_KEY,
} from '../../shared/model/lifecycle/restart-timeout.ts';
import { NODE_SERVICE } from '../../shared/model/consul/stored-node.ts';
import { readMilliseconds } from '../../shared/model/values/duration.ts';
import { integerReader, quoted, readBoolean, readName } from '../../shared/model/values/fields.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import type { HealthCheck } from '../../shared/schema/gen/rollcall/v1/HealthCheck.ts';
import type { Instance } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { unquote } from '../../shared/text/unquote.ts';
import { type Container, SIGNALS, signalNumber } from './container.ts';

export const SERVICE_LABEL = 'rollcall.service';
export const NETWORK_LABEL = 'rollcall.network';
export const CHECK_LABEL = 'rollcall.check';
export const PORT_LABEL = 'rollcall.port';
export const TEST_PORT_LABEL = 'rollcall.test-port';
/** Marks the proxies of cluster/compose/proxy.yml. */
export const PROXY_LABEL = 'rollcall.proxy';
const SIGNAL_LABEL = 'rollcall.stop-signal';

/** All ports are the container's own. */
export interface Labels {
  readonly fields: Instance;
  readonly port: number;
  readonly ports: readonly (readonly [name: string, port: number])[];
  readonly check: HealthCheck | undefined;
  /** Whether a passing HEALTHCHECK counts only once `port` accepts TCP connections. */
  readonly testsPort: boolean;
}

const NAMES =
  'service port namespace tags version zone weight check network stop-signal restart-timeout test-port'.split(
    ' ',
  );
const KNOWN = new RegExp(`^rollcall\\.(?:${NAMES.join('|')}|(?:meta|port)\\..+)$`);
const LABEL_BY_FIELD: Readonly<Record<string, string>> = {
  service_name: 'service',
  instance_id: 'service',
  metadata: 'meta',
  ports: 'port',
  checks: 'check',
};
const readPort = integerReader(1, 65_535);

/** Replaces the field at the start of a validation error with its label or flag. */
export const withLabelName = (message: string): string =>
  message
    .replace(/instance\.checks\[\d+\]\.reported\.ttl_ms/, '--ttl-ms')
    .replace(
      /\binstance\.(\w+)(?:\[\d+\])?/,
      (_all, field: string) => `rollcall.${LABEL_BY_FIELD[field] ?? field}`,
    );

/** Includes containers whose service label is missing or misspelt, so that they get a warning. */
export const isMeantToRegister = (labels: Readonly<Record<string, string>>): boolean =>
  Object.keys(labels).some((key) => /^\s*rol+cal+[._-](?:serv|port|name)/i.test(key));

/** `docker compose run` copies the labels of the service. */
export const isOneOff = ({ labels }: Pick<Container, 'labels'>): boolean =>
  labels['com.docker.compose.oneoff'] === 'True';

/** The signal that the agent sends after the drain, if any. */
export function forwardedSignal({ labels, stopSignal }: Container): number | undefined {
  const signal = signalNumber(labels[SIGNAL_LABEL]?.trim() ?? '');
  return signal === stopSignal ? undefined : signal;
}

/** Describes a drain that has only one of its two settings. */
export function drainWarning(container: Container): string | undefined {
  if (forwardedSignal(container) !== undefined) return undefined;
  if (container.stopSignal === SIGNALS.SIGCONT)
    return `its stop signal is SIGCONT, so a stop ends with SIGKILL: set ${SIGNAL_LABEL} to SIGTERM`;
  if (!container.labels[SIGNAL_LABEL]) return undefined;
  return `${SIGNAL_LABEL} has no effect: set the container's stop signal to SIGCONT`;
}

/** Throws InputError. An empty label counts as absent, because an image's cannot be removed. */
export function readLabels(container: Container): Labels {
  const { labels } = container;
  const unknown = Object.keys(labels).find(
    (key) =>
      key.startsWith('rollcall.') && !KNOWN.test(key) && (labels[key] !== '' || key.includes(': ')),
  );
  if (unknown?.includes(': '))
    throw new InputError(unknown, 'is a key without a value: in a list of labels, write KEY=VALUE');
  if (unknown !== undefined)
    throw new InputError(unknown, `unknown label: use ${NAMES.join(', ')}, meta.KEY or port.NAME`);
  if (!labels[SERVICE_LABEL])
    throw new InputError(SERVICE_LABEL, 'is missing: set a label with exactly this key');
  const read = <T>(key: string, reader: (path: string, text: string) => T): T | undefined =>
    labels[key] ? reader(key, labels[key]) : undefined;
  const below = (prefix: string): readonly (readonly [string, string])[] =>
    Object.entries(labels)
      .filter(([key, text]) => key.startsWith(prefix) && text !== '')
      .map(([key, text]) => [key.slice(prefix.length), text]);
  read(SIGNAL_LABEL, checkSignal);
  const port = read(PORT_LABEL, readPort) ?? onlyPort(container);
  // In a YAML list of labels, quotes after the = are part of the value.
  const unquoted = (key: string): string => unquote(labels[key] ?? '');
  const tags = unquoted('rollcall.tags')
    .replace(/^\[([^[\]]*)\]$/, '$1')
    .split(',');
  return {
    fields: {
      service_name: read(SERVICE_LABEL, readServiceName) ?? '',
      namespace: read('rollcall.namespace', readName) ?? '',
      tags: tags.map(unquote).filter(Boolean),
      version: unquoted('rollcall.version'),
      zone: unquoted('rollcall.zone'),
      weight: read('rollcall.weight', integerReader(1, MAX_WEIGHT)) ?? 0,
      metadata: {
        ...Object.fromEntries(below('rollcall.meta.').map(([key, text]) => [key, unquote(text)])),
        ...read('rollcall.restart-timeout', restartMetadata),
      },
    },
    port,
    ports: below(`${PORT_LABEL}.`).map(([name, text]) => [
      name,
      readPort(`${PORT_LABEL}.${name}`, text),
    ]),
    check: read(CHECK_LABEL, (path, text) => readOwnCheck(path, text, port)),
    testsPort: read(TEST_PORT_LABEL, readBoolean) ?? !container.exposedUdpPorts.includes(port),
  };
}

function readServiceName(path: string, text: string): string {
  const name = readName(path, text);
  if (name !== NODE_SERVICE && name !== MIRROR_SERVICE) return name;
  throw new InputError(
    path,
    `${name} is reserved for the registry's own records: use another name`,
  );
}

function restartMetadata(path: string, text: string): Readonly<Record<string, string>> {
  const ms = readMilliseconds(path, text);
  if (ms <= MAX_RESTART_TIMEOUT_MS) return { [RESTART_TIMEOUT_KEY]: String(ms) };
  throw new InputError(path, `${quoted(text)} is too long: use at most 1h`);
}

function checkSignal(path: string, text: string): void {
  if (signalNumber(text.trim()) === undefined)
    throw new InputError(path, `${quoted(text)} is not a signal: use a name such as SIGTERM`);
}

function onlyPort({ exposedPorts }: Container): number {
  const [port, other] = exposedPorts;
  if (port !== undefined && other === undefined) return port;
  const problem = `is required, because the container exposes ${exposedPorts.length} TCP ports`;
  throw new InputError(PORT_LABEL, `${problem}: set it to the port inside the container`);
}

function readOwnCheck(path: string, text: string, port: number): HealthCheck {
  const check = readCheckText(path, text, { host: 'localhost', port });
  if (check.address) throw new InputError(path, 'probes only its own container: remove address');
  if (check.http?.failure_body_bytes)
    throw new InputError(
      path,
      'is run by the agent, which keeps no response: remove failure_body_bytes',
    );
  if (check.http?.max_redirects)
    throw new InputError(path, 'probes only its own container: remove max_redirects');
  if (check.reported) throw new InputError(path, 'must be a probe: use http, tcp or grpc');
  return check;
}
