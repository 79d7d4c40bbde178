// Options that no longer exist. A value that asks for today's behaviour is ignored with a warning,
// and any other is an error that names the upgrade step.
import { ConfigError } from './config-error.ts';

export interface RemovedOption {
  /** The options of `server` are also variables, and keys of the configuration file. */
  readonly command: 'agent' | 'proxy' | 'server' | 'xds bootstrap';
  readonly flag: string;
  /** The values that ask for today's behaviour. A flag without a value is `true`. */
  readonly accepted: readonly string[];
  /** Today's behaviour, and what to do besides removing the option. */
  readonly step: string;
}

const REMOVED_OPTIONS: readonly RemovedOption[] = [
  {
    command: 'agent',
    flag: '--reject-writable-files',
    accepted: ['true'],
    step: 'with command checks, the agent rejects world-writable files, so run chmod o-w on them',
  },
  {
    command: 'proxy',
    flag: '--http-reuse',
    accepted: ['never'],
    step: 'clients no longer share connections to an instance, so let busy clients use keep-alive',
  },
  {
    command: 'server',
    flag: '--consul-verify-checks',
    accepted: ['true'],
    step: 'Consul checks verify certificates, so make the nodes trust the CA, or set TLSSkipVerify in the check',
  },
  {
    command: 'server',
    flag: '--consul-upstream-sessions',
    accepted: ['ttl'],
    step: 'a session without a TTL is rejected, so set a TTL in each client that creates sessions',
  },
  {
    command: 'server',
    flag: '--consul-upstream-anonymous',
    accepted: ['false'],
    step: 'with access control, only known clients reach the upstream, so import their tokens with rollcall token create --adopt',
  },
  {
    command: 'server',
    flag: '--consul-default-check',
    accepted: ['tcp'],
    step: 'a service without checks gets a TCP check, which fails only after it has connected once, so give a service that must not be probed a check of its own',
  },
  {
    command: 'server',
    flag: '--consul-namespace-header',
    accepted: ['use'],
    step: 'X-Consul-Namespace selects the namespace, so unset CONSUL_NAMESPACE in clients of the default one',
  },
  {
    command: 'server',
    flag: '--consul-empty-tagged-addresses',
    accepted: ['consul'],
    step: 'TaggedAddresses is null for a node that has none, as in Consul, so make clients accept that',
  },
  {
    command: 'server',
    flag: '--consul-when-outdated',
    accepted: ['fail'],
    step: 'an outdated node returns 500, so use a load balancer over all nodes, or read with ?stale',
  },
  {
    command: 'server',
    flag: '--dns-when-outdated',
    accepted: ['fail'],
    step: 'an outdated node returns SERVFAIL, so list all nodes in each resolver',
  },
  {
    command: 'server',
    flag: '--http-host-check',
    accepted: ['browsers'],
    step: 'the Host header of browsers, and only theirs, is checked, so list the names that they use in --http-hosts',
  },
  {
    command: 'server',
    flag: '--limit-max-remembered-answers',
    accepted: [],
    step: 'give its value to the limit dedup_entries',
  },
  {
    command: 'server',
    flag: '--limit-remember-answers-ms',
    accepted: [],
    step: 'give its value to the limit dedup_window_ms',
  },
  {
    command: 'server',
    flag: '--protect-services',
    accepted: ['true'],
    step: 'every service is protected, so exempt those that must not be with rollcall protect --off',
  },
  {
    command: 'xds bootstrap',
    flag: '--call-policy',
    accepted: ['true'],
    step: "Envoy applies each service's call policy, so remove unwanted ones with rollcall policy --off",
  },
];

export const removedOptionsOf = (command: RemovedOption['command']): readonly RemovedOption[] =>
  REMOVED_OPTIONS.filter((option) => option.command === command);

/** Returns a warning, or throws ConfigError. `name` is the option as the user wrote it. */
export function checkRemovedOption(
  { accepted, step }: RemovedOption,
  name: string,
  value: unknown,
): string {
  if (accepted.includes(String(value).toLowerCase()))
    return `${name} is no longer needed: remove it.`;
  throw new ConfigError(`${name}: no longer exists: ${step}. Then remove the option`);
}
