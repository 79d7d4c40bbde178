// Registers all commands, in the order in which the help lists them.
import type { Command } from 'commander';
import { addAgent } from './agent.ts';
import { addCerts } from './certs.ts';
import { addCheckData } from './check-data.ts';
import { addCompletion } from './completion.ts';
import { addDebug } from './debug.ts';
import {
  addDefine,
  addDefinitions,
  addFailover,
  addPolicy,
  addSplit,
  addUndefine,
} from './definitions.ts';
import { addDeregister } from './deregister.ts';
import { addDev } from './dev.ts';
import { addExplain } from './explain.ts';
import { addHeartbeat } from './heartbeat.ts';
import { addHistory } from './history.ts';
import { addInit } from './init.ts';
import { addGet, addInstances, addServices } from './lists.ts';
import { addMember, addMembers, addTransferLeader } from './members.ts';
import { addMirror, addMirrors } from './mirror.ts';
import { addNamespaces } from './namespaces.ts';
import { addProtect } from './protect.ts';
import { addProxy } from './proxy.ts';
import { addRecover } from './recover.ts';
import { addRegister } from './register.ts';
import { addRetire } from './retire.ts';
import { addRun } from './run.ts';
import { addServer } from './server.ts';
import { addSnapshot } from './snapshot.ts';
import { addMaintenance, addReportCheck, addSetStatus } from './set-status.ts';
import { addStatus } from './status.ts';
import { addTop } from './top.ts';
import { addToken } from './token.ts';
import { addValidate } from './validate.ts';
import { addVersion } from './version.ts';
import { addWatch } from './watch.ts';
import { addXds } from './xds.ts';
import type { CliContext } from '../context.ts';
import { addOutputOptions, withOutputFormat } from '../options/output-option.ts';
import { splitQualifiedId } from '../options/qualified-id.ts';
import { addCallers } from './callers.ts';

export function addAllCommands(program: Command, plainContext: CliContext): void {
  const context = withOutputFormat(program, plainContext);
  program.hook('preAction', (_program, command) => splitQualifiedId(command));
  program.commandsGroup('Cluster:');
  addDev(program, context);
  addInit(program, context);
  addServer(program, context);
  addStatus(program, context);
  addMembers(program, context);
  addMember(program, context);
  addTransferLeader(program, context);
  addValidate(program, context);
  addDebug(program, context);
  addCerts(program, context);
  addToken(program, context);
  program.commandsGroup('Data:');
  addSnapshot(program, context);
  addCheckData(program, context);
  addRecover(program, context);
  program.commandsGroup('Services:');
  addRegister(program, context);
  addDeregister(program, context);
  addRetire(program, context);
  addHeartbeat(program, context);
  addSetStatus(program, context);
  addReportCheck(program, context);
  addMaintenance(program, context);
  addRun(program, context);
  addAgent(program, context);
  program.commandsGroup('Traffic:');
  addDefine(program, context);
  addSplit(program, context);
  addFailover(program, context);
  addPolicy(program, context);
  addProtect(program, context);
  addDefinitions(program, context);
  addUndefine(program, context);
  program.commandsGroup('Lookup:');
  addNamespaces(program, context);
  addServices(program, context);
  addInstances(program, context);
  addGet(program, context);
  addExplain(program, context);
  addHistory(program, context);
  addCallers(program, context);
  addWatch(program, context);
  addTop(program, context);
  addProxy(program, context);
  addXds(program, context);
  program.commandsGroup('Datacenters:');
  addMirror(program, context);
  addMirrors(program, context);
  program.commandsGroup('Shell:');
  addVersion(program, context);
  addCompletion(program, context);
  addOutputOptions(program);
}
