// The parts of the Engine API's JSON that the agent uses. They exist in versions 1.41 to 1.52.
import { constants } from 'node:os';

export interface Binding {
  /** '' or a wildcard for all addresses of the host. */
  readonly host: string;
  readonly port: number;
}

interface Attachment {
  readonly name: string;
  readonly address: string;
  readonly prefixBits: number;
}

interface Networking {
  /** `host`, `container:ID`, or the name of a network. */
  readonly mode: string;
  /** The container that has the network namespace: this one, unless `mode` names another. */
  readonly networkOwner: Pick<Container, 'id' | 'startedAtMs'>;
  readonly networks: readonly Attachment[];
  /** By the container's TCP port. */
  readonly published: ReadonlyMap<number, readonly Binding[]>;
}

export interface Healthcheck {
  readonly command: readonly string[];
  readonly timeoutMs: number;
}

export interface Container extends Networking {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly status: string;
  /** On the engine's clock. Distinguishes the runs of one container. */
  readonly startedAtMs: number;
  readonly exitCode: number;
  /** Undefined without a HEALTHCHECK. */
  readonly health: { readonly status: string; readonly output: string } | undefined;
  readonly healthcheck: Healthcheck | undefined;
  readonly exposedPorts: readonly number[];
  readonly exposedUdpPorts: readonly number[];
  readonly stopSignal: number | undefined;
  readonly stopTimeoutMs: number;
  /** Whether its command is `agent --docker`, and the engine restarts it after every failure. */
  readonly isRestartedAgent: boolean;
}

export interface ListedContainer {
  readonly id: string;
  /** Changes with the container's state, health and addresses. */
  readonly fingerprint: string;
  readonly command: string;
  readonly labels: Container['labels'];
  readonly status: string;
  /** Undefined if the list does not show it. */
  readonly health: string | undefined;
  readonly networks: readonly Attachment[];
  readonly publishedPorts: readonly (number | undefined)[];
}

export interface ContainerEvent {
  readonly id: string;
  /** They include the container's labels, except in the event of a network. */
  readonly attributes: Container['labels'];
  /** On the engine's clock. */
  readonly atMs: number;
  /** Set for `kill`. */
  readonly signal: number | undefined;
  /** Set for `die`. */
  readonly exitCode: string | undefined;
}

type JsonMap<T> = Readonly<Record<string, T>> | null;

interface NetworkJson {
  readonly Ports?: JsonMap<readonly { HostIp: string; HostPort: string }[] | null>;
  readonly Networks?: JsonMap<{
    IPAddress: string;
    IPPrefixLen: number;
    GlobalIPv6Address: string;
    GlobalIPv6PrefixLen: number;
  }>;
}

export interface InspectJson {
  readonly Id: string;
  readonly Name: string;
  readonly State: {
    readonly Status: string;
    readonly Running: boolean;
    readonly StartedAt: string;
    readonly ExitCode: number;
    readonly Health?: { Status: string; Log: readonly { Output: string }[] | null } | null;
  };
  readonly Config: {
    readonly Labels: JsonMap<string>;
    readonly ExposedPorts?: JsonMap<unknown>;
    /** The timeout is in nanoseconds. */
    readonly Healthcheck?: { Test?: readonly string[] | null; Timeout?: number } | null;
    readonly Shell?: readonly string[] | null;
    readonly StopSignal?: string;
    readonly StopTimeout?: number | null;
  };
  readonly Args?: readonly string[] | null;
  readonly HostConfig: {
    readonly NetworkMode: string;
    readonly RestartPolicy?: { Name: string; MaximumRetryCount: number };
  };
  readonly NetworkSettings: NetworkJson;
}

export interface ListedJson {
  readonly Id: string;
  readonly Command?: string | null;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly State: string;
  readonly Status: string;
  readonly Ports: readonly { PublicPort?: number }[] | null;
  readonly NetworkSettings: NetworkJson | null;
}

export interface EventJson {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: JsonMap<string> };
  readonly timeNano: number;
}

const DEFAULT_STOP_TIMEOUT_SECONDS = 10;
const DEFAULT_HEALTHCHECK_TIMEOUT_MS = 30_000;
const [SIGRTMIN, SIGRTMAX] = [34, 64];
/** Containers use Linux's numbers, which differ from those of macOS for these signals. */
export const SIGNALS = { ...constants.signals, SIGUSR1: 10, SIGUSR2: 12, SIGCONT: 18, SIGPWR: 30 };

/** Accepts what Docker does: `SIGTERM`, `term`, `15` and `SIGRTMIN+3`. */
export function signalNumber(text: string): number | undefined {
  const [, name, offset = 0] = /^(?:SIG)?(\w+)((?<=RTM..)[+-]\d+)?$/.exec(text.toUpperCase()) ?? [];
  const known: Readonly<Record<string, number>> = { ...SIGNALS, SIGRTMIN, SIGRTMAX };
  const number = (known[`SIG${name}`] ?? Number(name)) + Number(offset);
  return number >= 1 && number <= SIGRTMAX ? number : undefined;
}

export const shortId = (id: string): string => id.slice(0, 12);

/** Whether the container has processes. Only Podman has the status `stopping`. */
export const isAlive = ({ status }: Pick<Container, 'status'>): boolean =>
  ['running', 'paused', 'stopping'].includes(status);

const byTcpPort = <T>(ports: JsonMap<T> | undefined): readonly (readonly [number, T])[] =>
  Object.entries(ports ?? {})
    .filter(([key]) => /^\d+(?:\/tcp)?$/.test(key))
    .map(([key, value]) => [Number.parseInt(key, 10), value]);

const attachmentsOf = (settings: NetworkJson | null): readonly Attachment[] =>
  Object.entries(settings?.Networks ?? {})
    .map(([name, one]) => ({
      name,
      address: one.IPAddress || one.GlobalIPv6Address,
      prefixBits: one.IPAddress ? one.IPPrefixLen : one.GlobalIPv6PrefixLen,
    }))
    .filter(({ address }) => address);

function healthcheckOf({
  Healthcheck: check,
  Shell: shell,
}: InspectJson['Config']): Healthcheck | undefined {
  const [kind, ...words] = check?.Test ?? [];
  const timeoutMs = (check?.Timeout ?? 0) / 1e6 || DEFAULT_HEALTHCHECK_TIMEOUT_MS;
  if (kind === 'CMD') return { command: words, timeoutMs };
  if (kind !== 'CMD-SHELL') return undefined;
  return { command: [...(shell?.length ? shell : ['/bin/sh', '-c']), ...words], timeoutMs };
}

export function parseContainer(json: InspectJson): Container {
  const { State: state, Config: config, NetworkSettings: settings } = json;
  const { Status: health, Log: log } = state.Health ?? {};
  const output = log?.at(-1)?.Output.trim() ?? '';
  const stopSeconds = config.StopTimeout ?? DEFAULT_STOP_TIMEOUT_SECONDS;
  const { Name: policy, MaximumRetryCount: maxRestarts } = json.HostConfig.RestartPolicy ?? {};
  const isAgent = /\bagent\b.* --docker\b/s.test(json.Args?.join(' ') ?? '');
  const run = { id: json.Id, startedAtMs: Date.parse(state.StartedAt) };
  return {
    ...run,
    name: json.Name.replace(/^\//, ''),
    labels: config.Labels ?? {},
    // Podman 5.8 reports its status `stopping` in this way.
    status: state.Status === 'running' && !state.Running ? 'stopping' : state.Status,
    exitCode: state.ExitCode,
    health: health && health !== 'none' ? { status: health, output } : undefined,
    healthcheck: healthcheckOf(config),
    exposedPorts: byTcpPort(config.ExposedPorts).map(([port]) => port),
    exposedUdpPorts: Object.keys(config.ExposedPorts ?? {})
      .filter((key) => /^\d+\/udp$/.test(key))
      .map((key) => Number.parseInt(key, 10)),
    stopSignal: signalNumber(config.StopSignal || 'SIGTERM'),
    stopTimeoutMs: stopSeconds < 0 ? Number.POSITIVE_INFINITY : stopSeconds * 1000,
    isRestartedAgent: isAgent && (policy || 'no') !== 'no' && !maxRestarts,
    mode: json.HostConfig.NetworkMode,
    networkOwner: run,
    networks: attachmentsOf(settings),
    published: new Map(
      byTcpPort(settings.Ports).map(([port, bindings]) => [
        port,
        (bindings ?? []).map((one) => ({ host: one.HostIp, port: Number(one.HostPort) })),
      ]),
    ),
  };
}

export function parseListed(json: ListedJson): ListedContainer {
  const [, health] = /\((?:health: )?(starting|healthy|unhealthy)\)/.exec(json.Status) ?? [];
  // Podman 6 lists such a container with the state `running`.
  const status = /^stopping/i.test(json.Status) ? 'stopping' : json.State;
  const ports = (json.Ports ?? []).map((one) => JSON.stringify(one)).toSorted();
  const networks = attachmentsOf(json.NetworkSettings);
  return {
    id: json.Id,
    fingerprint: JSON.stringify([status, health, ports, networks]),
    command: json.Command ?? '',
    labels: json.Labels ?? {},
    status,
    health,
    networks,
    publishedPorts: (json.Ports ?? []).map((one) => one.PublicPort),
  };
}

/** By the container's id. */
export type ContainerList = ReadonlyMap<string, ListedContainer>;

/** Whether the list shows that the container is alive, and still has all of its addresses. */
export function isConfirmedBy(list: ContainerList, container: Container): boolean {
  const entry = list.get(container.id);
  const { networks = [], publishedPorts = [] } = list.get(container.networkOwner.id) ?? {};
  return (
    entry !== undefined &&
    isAlive(entry) &&
    container.networks.every(({ name, address }) =>
      networks.some((one) => one.name === name && one.address === address),
    ) &&
    [...container.published.values()].flat().every(({ port }) => publishedPorts.includes(port))
  );
}

export function parseEvent({
  Type: type,
  Action: action,
  Actor: actor,
  timeNano,
}: EventJson): ContainerEvent {
  const attributes = actor.Attributes ?? {};
  const { signal = '', exitCode, containerExitCode, container = actor.ID } = attributes;
  return {
    id: type === 'network' ? container : actor.ID,
    attributes,
    atMs: timeNano / 1e6,
    signal: action === 'kill' ? signalNumber(signal) : undefined,
    exitCode: /^died?$/.test(action) ? (exitCode ?? containerExitCode) : undefined,
  };
}
