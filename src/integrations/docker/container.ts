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
  readonly exposedPorts: readonly number[];
  readonly stopSignal: number | undefined;
  readonly stopTimeoutMs: number;
}

export interface ListedContainer {
  readonly id: string;
  /** Changes with the container's state, health and addresses. */
  readonly fingerprint: string;
  readonly showsHealth: boolean;
}

export interface ContainerEvent {
  readonly id: string;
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
    readonly StopSignal?: string;
    readonly StopTimeout?: number | null;
  };
  readonly HostConfig: { readonly NetworkMode: string };
  readonly NetworkSettings: NetworkJson;
}

export interface ListedJson {
  readonly Id: string;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly State: string;
  readonly Status: string;
  readonly Ports: readonly object[] | null;
  readonly NetworkSettings: NetworkJson | null;
}

export interface EventJson {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: JsonMap<string> };
  readonly timeNano: number;
}

const DEFAULT_STOP_TIMEOUT_SECONDS = 10;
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
export const isAlive = ({ status }: Container): boolean =>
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

export function parseContainer(json: InspectJson): Container {
  const { State: state, Config: config, NetworkSettings: settings } = json;
  const { Status: health, Log: log } = state.Health ?? {};
  const output = log?.at(-1)?.Output.trim() ?? '';
  const stopSeconds = config.StopTimeout ?? DEFAULT_STOP_TIMEOUT_SECONDS;
  const run = { id: json.Id, startedAtMs: Date.parse(state.StartedAt) };
  return {
    ...run,
    name: json.Name.replace(/^\//, ''),
    labels: config.Labels ?? {},
    // Podman 5.8 reports its status `stopping` in this way.
    status: state.Status === 'running' && !state.Running ? 'stopping' : state.Status,
    exitCode: state.ExitCode,
    health: health && health !== 'none' ? { status: health, output } : undefined,
    exposedPorts: byTcpPort(config.ExposedPorts).map(([port]) => port),
    stopSignal: signalNumber(config.StopSignal || 'SIGTERM'),
    stopTimeoutMs: stopSeconds < 0 ? Number.POSITIVE_INFINITY : stopSeconds * 1000,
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
  const [health] = /\(.*\)/.exec(json.Status) ?? [];
  const ports = (json.Ports ?? []).map((one) => JSON.stringify(one)).toSorted();
  const parts = [json.State, health, ports, attachmentsOf(json.NetworkSettings)];
  return { id: json.Id, fingerprint: JSON.stringify(parts), showsHealth: health !== undefined };
}

export function parseEvent({ Action: action, Actor: actor, timeNano }: EventJson): ContainerEvent {
  const { signal = '', exitCode, containerExitCode } = actor.Attributes ?? {};
  return {
    id: actor.ID,
    atMs: timeNano / 1e6,
    signal: action === 'kill' ? signalNumber(signal) : undefined,
    exitCode: /^died?$/.test(action) ? (exitCode ?? containerExitCode) : undefined,
  };
}
