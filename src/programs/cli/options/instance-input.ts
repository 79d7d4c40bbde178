// Builds instances from flags or from a JSON or YAML file. The registry validates the values.
import { createHash } from 'node:crypto';
import type { InstanceSpec } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { defaultLimits } from '../../../shared/config/limits.ts';
import { readConsulFile } from '../../../integrations/consul/format/definition-file.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { checkFirstInstances, MAX_FILE_INSTANCES } from '../../../shared/input/instance-count.ts';
import { inputName } from './input-name.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import type { Instance } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import { InputError } from '../../../shared/model/values/input-error.ts';
import { cleanHost } from '../../../shared/model/values/host.ts';
import {
  type InstanceDefinition,
  readInstanceDefinitions,
} from '../../../shared/input/instance-definition.ts';
import { parseWholeNumber } from '../../../shared/model/values/whole-number.ts';
import { type CheckFlags, checksFromFlags } from './check-options.ts';
import type { CliContext } from '../context.ts';
import { inNamespace, withDefaultNamespace } from './default-namespace.ts';
import { metadataPair } from './metadata-option.ts';
import { camelCase } from '../../../shared/text/camel-case.ts';
import { INSTANCE_FIELDS } from '../../../shared/model/instance/instance-fields.ts';
import { WORKER } from '../../../shared/model/election/election.ts';
import { DEFAULT_TTL_MS, defaultInstanceId } from '../../../shared/model/instance/defaults.ts';

/** The flags that need conversion. The others are copied as the field table names them. */
export interface InstanceFlags extends CheckFlags {
  readonly service?: string;
  readonly host?: string;
  readonly port?: number;
  /** Makes the port optional. */
  readonly single?: true;
  readonly id?: string;
  readonly status?: 'starting' | 'healthy' | 'draining';
  readonly tag?: readonly string[];
  readonly meta?: readonly string[];
  readonly namedPort?: readonly string[];
}

/** Generates the id for an instance that has none. */
export type IdSource = (instance: Instance) => string;

/** Generates random ids, except for permanent instances, which a crash would leave behind. */
const randomIds = (context: Pick<CliContext, 'randomHex'>): IdSource =>
  stableIds(context, ({ permanent }) => permanent === true);

/**
 * Generates ids for `register` without --keep, where no process stays to send heartbeats. An
 * instance without a TTL never expires, so its id is derived from its address: registering it again
 * updates it instead of adding a duplicate.
 */
export function stableIds(
  context: Pick<CliContext, 'randomHex'>,
  isStable = needsNoHeartbeat,
): IdSource {
  const occurrences = new Map<string, number>();
  return (instance) => {
    if (!isStable(instance)) return defaultInstanceId(instance, context.randomHex(4));
    const { namespace, service_name: service, host, port } = instance;
    const address = JSON.stringify([namespace || DEFAULT_NAMESPACE, service, host, port]);
    const occurrence = occurrences.get(address) ?? 0;
    occurrences.set(address, occurrence + 1);
    const digest = createHash('sha256').update(`${address}${occurrence}`).digest();
    return defaultInstanceId(instance, digest.toString('hex', 0, 4));
  };
}

export function instanceFromFlags(
  flags: InstanceFlags,
  namespace: string | undefined,
  context: CliContext,
  idOf = randomIds(context),
): InstanceSpec {
  const { service, host, port = flags.single && 0 } = flags;
  // Validate the host first: host:port in --host would explain a missing --port.
  const clean = host === undefined ? undefined : cleanHost(host);
  if (clean?.kind === 'invalid') throw new ConfigError(`--host: ${clean.problem}`);
  if (service === undefined || clean === undefined || port === undefined) {
    const missing = Object.entries({ service, host, port }).find(
      ([, value]) => value === undefined,
    );
    throw new ConfigError(`--${missing?.[0] ?? 'service'}: required unless --file is set`);
  }
  const checks = checksFromFlags(flags, { host: clean.host, port }, context);
  const converted: Readonly<Record<string, unknown>> = {
    ...flags,
    namespace,
    host: clean.host,
    port,
    tag: flags.tag ?? [],
    meta: Object.fromEntries((flags.meta ?? []).map(metadataPair)),
    namedPort: flags.namedPort && Object.fromEntries(flags.namedPort.map(namedPort)),
    status: flags.status?.toUpperCase(),
    check: flags.check && checks,
  };
  const fields = INSTANCE_FIELDS.map(({ name, flag }) => [
    name,
    flag && converted[camelCase(flag)],
  ]);
  const instance: Instance = Object.fromEntries(fields.filter(([, value]) => value !== undefined));
  return { ...instance, ...(port === 0 && WORKER), instance_id: flags.id ?? idOf(instance) };
}

const HIGHEST_PORT = 65_535;

function namedPort(text: string): readonly [string, number] {
  const [name = '', digits = '', ...rest] = text.split('=');
  const port = parseWholeNumber(digits);
  if (name === '' || rest.length > 0 || port === undefined || port < 1 || port > HIGHEST_PORT) {
    throw new ConfigError(
      `--named-port: "${text}" is not name=port, as in admin=9000, with a port of 1 to ${HIGHEST_PORT}`,
    );
  }
  return [name, port];
}

/**
 * The file holds one instance, a list, the --json output of `get` or `instances`, or Consul's
 * service definitions.
 */
export function instancesFromFile(
  path: string,
  namespace: string | undefined,
  context: CliContext,
  idOf = randomIds(context),
): readonly InstanceSpec[] {
  const instances = readFile(path, context);
  if (instances.length === 0)
    throw new ConfigError(`--file: ${inputName(path)} contains no instances`);
  if (instances.length > MAX_FILE_INSTANCES) {
    throw new ConfigError(
      `--file: ${inputName(path)} contains ${instances.length} instances, limit ${MAX_FILE_INSTANCES}`,
    );
  }
  const scoped = withDefaultNamespace(
    instances.map((item) => inNamespace(path, namespace, item)),
    context,
  );
  return scoped.map((one) => ({ ...one, instance_id: one.instance_id ?? idOf(one) }));
}

function readFile(path: string, context: CliContext): readonly InstanceDefinition[] {
  return parseFile(path, context, (text) => {
    checkFirstInstances(text);
    return readInstanceDefinitions(text, (file) => readConsulFile(file, defaultLimits));
  });
}

/** Reads and parses the file of --file. Throws ConfigError, naming the file. */
export function parseFile<T>(path: string, context: CliContext, parse: (text: string) => T): T {
  try {
    return parse(context.readText(path));
  } catch (error) {
    const problem = messageOf(error).split('\n')[0] ?? '';
    if (!(error instanceof InputError)) {
      throw new ConfigError(`--file: ${inputName(path)} cannot be read: ${problem}`);
    }
    throw new ConfigError(`--file: ${inputName(path)}${error.field === '' ? '' : ':'} ${problem}`);
  }
}

/** True if the instance is permanent, or has checks and no TTL. */
export const needsNoHeartbeat = ({
  checks = [],
  ttl_ms: ttlMs = 0,
  permanent,
}: Instance): boolean => permanent === true || (checks.length > 0 && ttlMs === 0);

/**
 * Adds the default TTL to an instance that has checks and no TTL, so that it expires if the process
 * that sends its heartbeats dies. A permanent instance, or one with an agent, cannot have a TTL.
 */
export const withDefaultTtl = (instance: InstanceSpec): InstanceSpec =>
  needsNoHeartbeat(instance) && !instance.permanent && !instance.origin?.agent
    ? { ...instance, ttl_ms: DEFAULT_TTL_MS }
    : instance;
