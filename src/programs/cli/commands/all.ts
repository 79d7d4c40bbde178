// The table of all commands, in the order in which the help lists them. A command's code is loaded
// only if it is needed.
import type { Command } from 'commander';
import type { CliContext } from '../context.ts';
import { addOutputOptions, withOutputFormat } from '../options/output-option.ts';
import { splitQualifiedId } from '../options/qualified-id.ts';

export type AddCommands = (program: Command, context: CliContext) => void;

/** By heading in the help, then by command name. */
const COMMANDS: Readonly<Record<string, Readonly<Record<string, () => Promise<AddCommands>>>>> = {
  'Everyday:': {
    dev: async () => (await import('./dev.ts')).addDev,
    run: async () => (await import('./run.ts')).addRun,
    proxy: async () => (await import('./proxy.ts')).addProxy,
    services: async () => (await import('./lists.ts')).addServices,
    instances: async () => (await import('./lists.ts')).addInstances,
    explain: async () => (await import('./explain.ts')).addExplain,
    maintenance: async () => (await import('./set-status.ts')).addMaintenance,
    status: async () => (await import('./status.ts')).addStatus,
  },
  'Services:': {
    register: async () => (await import('./register.ts')).addRegister,
    deregister: async () => (await import('./deregister.ts')).addDeregister,
    retire: async () => (await import('./retire.ts')).addRetire,
    heartbeat: async () => (await import('./heartbeat.ts')).addHeartbeat,
    'set-status': async () => (await import('./set-status.ts')).addSetStatus,
    'report-check': async () => (await import('./set-status.ts')).addReportCheck,
    active: async () => (await import('./active.ts')).addActive,
    agent: async () => (await import('./agent.ts')).addAgent,
  },
  'Lookup:': {
    namespaces: async () => (await import('./namespaces.ts')).addNamespaces,
    get: async () => (await import('./lists.ts')).addGet,
    history: async () => (await import('./history.ts')).addHistory,
    callers: async () => (await import('./callers.ts')).addCallers,
    watch: async () => (await import('./watch.ts')).addWatch,
    top: async () => (await import('./top.ts')).addTop,
    xds: async () => (await import('./xds.ts')).addXds,
  },
  'Traffic:': {
    define: async () => (await import('./definitions.ts')).addDefine,
    split: async () => (await import('./split.ts')).addSplit,
    failover: async () => (await import('./definitions.ts')).addFailover,
    policy: async () => (await import('./definitions.ts')).addPolicy,
    protect: async () => (await import('./protect.ts')).addProtect,
    definitions: async () => (await import('./definitions.ts')).addDefinitions,
    undefine: async () => (await import('./definitions.ts')).addUndefine,
  },
  'Cluster:': {
    init: async () => (await import('./init.ts')).addInit,
    server: async () => (await import('./server.ts')).addServer,
    members: async () => (await import('./members.ts')).addMembers,
    member: async () => (await import('./members.ts')).addMember,
    'transfer-leader': async () => (await import('./members.ts')).addTransferLeader,
    validate: async () => (await import('./validate.ts')).addValidate,
    debug: async () => (await import('./debug.ts')).addDebug,
    certs: async () => (await import('./certs.ts')).addCerts,
    token: async () => (await import('./token.ts')).addToken,
  },
  'Data:': {
    snapshot: async () => (await import('./snapshot.ts')).addSnapshot,
    'check-data': async () => (await import('./check-data.ts')).addCheckData,
    recover: async () => (await import('./recover.ts')).addRecover,
  },
  'Datacenters:': {
    mirror: async () => (await import('./mirror.ts')).addMirror,
    mirrors: async () => (await import('./mirror.ts')).addMirrors,
  },
  'Shell:': {
    version: async () => (await import('./version.ts')).addVersion,
    completion: async () => (await import('./completion.ts')).addCompletion,
  },
};

const ROWS = Object.entries(COMMANDS).flatMap(([heading, commands]) =>
  Object.entries(commands).map(([name, load]) => ({ heading, name, load })),
);

/**
 * Loads the command `name`. Without such a command it loads all of them, for the help and for
 * suggestions, as it does for `completion`.
 */
export async function loadCommands(name?: string): Promise<AddCommands> {
  const own = name === 'completion' ? undefined : ROWS.find((row) => row.name === name);
  const loaded = await Promise.all(
    (own ? [own] : ROWS).map(async ({ heading, load }) => ({ heading, add: await load() })),
  );
  return (program, plainContext) => {
    const context = withOutputFormat(program, plainContext);
    program.hook('preAction', (_program, command) => splitQualifiedId(command));
    for (const { heading, add } of loaded) add(program.commandsGroup(heading), context);
    addOutputOptions(program);
  };
}
