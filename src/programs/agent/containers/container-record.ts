// Derives the registry's record of a container, or the reason why it has none.
import { createHash } from 'node:crypto';
import { routeTo } from '../../../client/index.ts';
import {
  AddressError,
  type Addresses,
  type AddressSettings,
  addressesOf,
} from '../../../integrations/docker/addresses.ts';
import type { ComposeProject } from '../../../integrations/docker/compose-project.ts';
import { type Container, shortId } from '../../../integrations/docker/container.ts';
import type { Engine, EngineInfo } from '../../../integrations/docker/engine.ts';
import {
  CHECK_LABEL,
  drainWarning,
  isOneOff,
  type Labels,
  PORT_LABEL,
  readLabels,
  SERVICE_LABEL,
  withLabelName,
} from '../../../integrations/docker/labels.ts';
import { formatAddress } from '../../../shared/net/address/address.ts';
import { isLoopback, rangeMatcher } from '../../../shared/net/address/address-range.ts';
import { ADDRESS_OWNER_KEY } from '../../../shared/model/health/address-owner.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import { InputError } from '../../../shared/model/values/input-error.ts';
import { type HostService, hostService, type LocalCheck } from '../host-service.ts';

/** The metadata by which an agent lists its own records. */
export const OWNER_KEY = 'rollcall-docker';
/** Reports the container's state and HEALTHCHECK. Its TCP probe runs only where those are in doubt. */
export const STATE_CHECK = 'container';
const FALLBACK_INTERVAL_MS = 2000;

export interface ContainerSettings extends AddressSettings {
  /** The agent's own address, which differs from `host` in a container. */
  readonly address: string;
  /** `--docker-project`. */
  readonly project?: ComposeProject | undefined;
  readonly namespace: string;
  readonly ttlMs: number;
  /** Whether labels may name the service. */
  readonly isAllowed: (namespace: string, service: string) => boolean;
}

export interface RecordSettings extends ContainerSettings {
  /** Distinguishes this agent from the others of the cluster, across its restarts. */
  readonly owner: string;
  /** False if a local interface in a container's subnet would be a coincidence. */
  readonly mayShareNetworks: boolean;
}

export interface ServiceRecord {
  readonly kind: 'service';
  readonly service: HostService;
  /** Whether the engine assigned the address, and may give it to another container. */
  readonly isAssigned: boolean;
  /** Whether the probes go to the container's address in a network that the agent is on. */
  readonly isProbedDirectly: boolean;
  /** See `Labels.testsPort`. */
  readonly testsPort: boolean;
  /** '' if there is none. */
  readonly warning: string;
}

export type ContainerRecord =
  | ServiceRecord
  | {
      readonly kind: 'invalid' | 'no-address' | 'one-off' | 'other-project';
      readonly reason: string;
    };

export function recordSettings(
  engine: Engine,
  { identity, isRootless }: EngineInfo,
  settings: ContainerSettings,
): RecordSettings {
  const { host, address, project, network = project?.name, namespace } = settings;
  // An agent in a container gets another address when it is recreated.
  const scope = JSON.stringify([host ?? identity ?? address, engine.url, network, namespace]);
  const owner = createHash('sha256').update(scope).digest('hex').slice(0, 16);
  return { ...settings, owner, mayShareNetworks: engine.isLocal && !isRootless };
}

export async function recordOf(
  container: Container,
  settings: RecordSettings,
): Promise<ContainerRecord> {
  const { project } = settings;
  if (project?.has(container) === false)
    return { kind: 'other-project', reason: `not in the Compose project ${project.name}` };
  try {
    const network = project?.networkOf(container) ?? settings.network;
    const attached = settings.mayShareNetworks ? await attachedNetworks(container) : [];
    const addresses = addressesOf(container, { ...settings, network }, attached);
    if (isOneOff(container)) return { kind: 'one-off', reason: 'started by docker compose run' };
    const labels = readLabels(container);
    const service = serviceOf(container, labels, settings, addresses);
    const warnings = [drainWarning(container), loopbackWarning(service, settings)];
    return {
      kind: 'service',
      service,
      isAssigned: addresses.addressOwner !== undefined,
      isProbedDirectly: container.networks.some(
        ({ name, address }) => attached.includes(name) && address === service.checks[0]?.host,
      ),
      testsPort: labels.testsPort,
      warning: warnings.filter(Boolean).join('; '),
    };
  } catch (error) {
    if (!(error instanceof InputError || error instanceof RegistryError)) throw error;
    // No other agent is responsible for a container of the project.
    const kind = error instanceof AddressError && !project ? 'no-address' : 'invalid';
    return { kind, reason: withLabelName(error.message) };
  }
}

function loopbackWarning(
  { instance: { host = '' } }: HostService,
  { address }: RecordSettings,
): string | undefined {
  if (!isLoopback(host) || isLoopback(address)) return undefined;
  return `its port is published only on loopback (${host}), where other hosts cannot reach it: publish it on all interfaces`;
}

/** The networks in which the route to the container starts from an address of the same subnet. */
async function attachedNetworks({ networks }: Container): Promise<readonly string[]> {
  const names: string[] = [];
  for (const { name, address, prefixBits: bits } of networks) {
    const route = await routeTo(formatAddress({ host: address, port: 1 })).catch(() => undefined);
    if (route && rangeMatcher([{ address, bits }])(route.local)) names.push(name);
  }
  return names;
}

function serviceOf(
  container: Container,
  { fields, port, ports, check }: Labels,
  settings: RecordSettings,
  { advertised, probed, addressOwner }: Addresses,
): HostService {
  const namespace = fields.namespace || settings.namespace || DEFAULT_NAMESPACE;
  if (!settings.isAllowed(namespace, fields.service_name ?? '')) {
    const problem = `${namespace}/${fields.service_name} is not allowed on this host`;
    throw new InputError(
      SERVICE_LABEL,
      `${problem}: change the labels, or add it to --docker-only`,
    );
  }
  const address = advertised(PORT_LABEL, port);
  const named = ports.map(([name, own]) => {
    const label = `${PORT_LABEL}.${name}`;
    const binding = advertised(label, own);
    if (binding.host === address.host) return [name, binding.port] as const;
    throw new InputError(label, `is published on ${binding.host}: publish it on ${address.host}`);
  });
  const probe = check ?? (container.health ? undefined : { tcp: {} });
  const state = { name: STATE_CHECK, tcp: {}, interval_ms: FALLBACK_INTERVAL_MS };
  const instance = {
    ...fields,
    ...address,
    namespace: fields.namespace || settings.namespace,
    instance_id: `${fields.service_name}-${shortId(container.id)}`,
    metadata: {
      ...fields.metadata,
      [OWNER_KEY]: settings.owner,
      ...(addressOwner && { [ADDRESS_OWNER_KEY]: addressOwner }),
    },
    ports: Object.fromEntries(named),
    checks: probe ? [state, probe] : [state],
  };
  const service = hostService(
    { file: `container ${shortId(container.id)}`, instance, local: [] },
    { ...settings, configDir: settings.owner },
  );
  const checks = service.checks.map((one): LocalCheck => {
    const { target } = one.definition;
    if (target.kind === 'reported') return one;
    const definition = { ...one.definition, target: { ...target, port: 0 } };
    return { ...one, definition, ...probed(CHECK_LABEL, target.port || port) };
  });
  return { ...service, checks };
}
