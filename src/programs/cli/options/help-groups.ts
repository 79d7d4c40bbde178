// Groups the options in the help of the commands that have many, with the everyday ones first.
import type { Command, Option } from 'commander';

/**
 * Headings in order, each with its flags. `*` matches the rest of a flag. An option belongs to the
 * most specific entry that matches it, so `--*` takes the options that no other entry names.
 */
type Groups = Readonly<Record<string, string>>;

const CONNECTION = `--endpoints --endpoint-order --cache-file --tls-* --token-file --config
  --timeout-ms`;
const OUTPUT = '--json --output --help';

export const RUN_GROUPS: Groups = {
  'Common options': '--service --port --host --check --namespace',
  Instance: '--*',
  'Health checks': '--check-* --deregister-after-ms',
  'Start and shutdown': `--port-wait --drain-ms --min-drain --wait-for-successor --stop-signal
    --kill-after --restart-timeout`,
  'One active instance': '--single --no-restart',
  'Connection to the registry': CONNECTION,
  Output: OUTPUT,
};

export const PROXY_GROUPS: Groups = {
  'Common options': '--service --listen --http --namespace',
  'Load balancing': '--policy --affinity --zone --no-http --call-timeout-ms --max-attempts',
  Connections: '--*',
  'Connection to the registry': CONNECTION,
  Output: `--metrics ${OUTPUT}`,
};

export const SERVER_GROUPS: Groups = {
  'Common options': `--config --node-id --data-dir --initial-members --join --listen-client
    --listen-peer --listen-http --listen-dns --log-level --log-format --help`,
  'Other addresses': '--listen-* --advertise-* --wait-for-listen',
  Security: '--tls-* --http-* --allow-remote-admin --check-targets --failure-body-targets',
  Services: '--expiry-brake --reserve-shares --virtual-cidr',
  Backups: '--backup-*',
  'Cluster and maintenance': '--*',
  DNS: '--dns-*',
  'Consul compatibility': '--listen-consul --consul-*',
  Limits: '--limit-*',
};

export function groupOptions(command: Command, groups: Groups): Command {
  const entries = Object.entries(groups).flatMap(([heading, flags]) =>
    flags.split(/\s+/).map((flag) => ({ heading, flag })),
  );
  const entryOf = ({ long = '' }: Option) =>
    entries.find(({ flag }) => flag === long) ??
    entries
      .filter(({ flag }) => flag.endsWith('*') && long.startsWith(flag.slice(0, -1)))
      .toSorted((one, other) => other.flag.length - one.flag.length)[0];
  return command.configureHelp({
    ...command.configureHelp(),
    groupItems<Item extends Command | Option>(_declared: Item[], visible: Item[]) {
      const grouped = new Map<string, Item[]>();
      for (const entry of entries) {
        const items = visible.filter((item) => 'flags' in item && entryOf(item) === entry);
        const heading = `${entry.heading}:`;
        if (items.length > 0) grouped.set(heading, [...(grouped.get(heading) ?? []), ...items]);
      }
      return grouped;
    },
  });
}
