// The samples of the commands that read or change services.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../../support/free-ports.ts';
import { command, jsonFile } from '../command.ts';
import { expand, type Fixture } from '../fixture.ts';
import type { Sample } from '../sample.ts';
import * as steps from './steps.ts';

const { addExtra, remove, setStatus, undefine } = steps;

const HOST = '--host 127.1.0.1 --no-resolve';
const DEFINITIONS = Array.from({ length: 10 }, (_, at) => ({
  name: `alias-${at}`,
  selector: { metadata: { app: `app-${at + 1}` } },
}));

async function choosePort({ variables }: Fixture): Promise<void> {
  variables.set('PORT', String(await freePorts(1)));
}

/** A program that listens for half a second. */
function writeServer(fixture: Fixture): void {
  const source = "require('net').createServer().listen($PORT); setTimeout(process.exit, 500);";
  writeFileSync(join(fixture.directory, 'server.js'), expand(fixture, source));
}

const lookups: readonly Sample[] = [
  command('services'),
  command('instances'),
  command('instances web'),
  command('instances zoo'),
  command('get subject'),
  command('explain subject'),
  command('explain --service web'),
  command('history'),
  command('history subject'),
  command('history --service zoo'),
  command('callers'),
  command('callers web'),
  // These print totals of all instances.
  { ...command('namespaces'), covers: 'registry' },
  { ...command('top'), covers: 'registry' },
  command('watch zoo', { until: 'zoo-9' }),
  command('watch web', { until: 'web-8' }),
  command('active web', { exitCode: 1 }),
  command('xds bootstrap --token-file reader'),
  {
    ...command('proxy --http --service web --listen 127.0.0.1:$PORT', { until: 'ready' }),
    before: [choosePort],
    covers: 'service',
  },
];

const registrations: readonly Sample[] = [
  {
    ...command('register --service web --id extra --host 127.3.0.1 --port 80'),
    after: [remove('extra')],
  },
  {
    ...command('register --file batch.json'),
    before: [jsonFile('batch.json', steps.BATCH)],
    after: steps.removeBatch,
  },
  {
    ...command('run --service web --host 127.0.0.1 --port $PORT --min-drain 0s -- node server.js'),
    before: [choosePort, writeServer],
  },
  command('run --single --no-restart --service single -- sleep 0.2'),
  {
    ...command('agent --config-dir scratch --host 127.3.0.1 --deregister-on-exit', {
      until: 'registered',
    }),
    before: [steps.clearScratch, jsonFile('scratch/web.json', steps.EXTRA)],
  },
  command('heartbeat subject'),
  {
    ...command('set-status subject draining --drain-ms 5s'),
    after: [setStatus('subject', 'healthy')],
  },
  {
    ...command('report-check extra passing'),
    before: [steps.addReported],
    after: [remove('extra')],
  },
  { ...command('deregister extra'), before: [addExtra()] },
  { ...command('retire gone'), before: steps.emptyService },
  { ...command('maintenance on subject'), after: [command('maintenance off subject')] },
  { ...command('maintenance off subject'), before: [command('maintenance on subject')] },
  { ...command(`maintenance on ${HOST}`), after: [command(`maintenance off ${HOST}`)] },
  { ...command(`maintenance off ${HOST}`), before: [command(`maintenance on ${HOST}`)] },
];

const routing: readonly Sample[] = [
  { ...command('define alias --select app=app-1'), after: [undefine('alias')] },
  {
    ...command('define --file definitions.json'),
    before: [jsonFile('definitions.json', DEFINITIONS)],
    after: DEFINITIONS.map(({ name }) => undefine(name)),
  },
  { ...command('define alias --from web'), after: [undefine('alias')], covers: 'service' },
  { ...command('failover empty web'), after: [undefine('empty')], covers: 'service' },
  { ...command('definitions'), before: [steps.defineAlias], after: [undefine('alias')] },
  { ...command('undefine alias --force'), before: [steps.defineAlias] },
  { ...command('split web v2=10'), after: [undefine('web')], covers: 'service' },
  { ...command('split web --off'), before: [steps.splitWeb], covers: 'service' },
  { ...command('failover web zoo'), after: [undefine('web')], covers: 'service' },
  { ...command('failover zoo web'), after: [undefine('zoo')] },
  { ...command('policy web --max-attempts 2'), after: [undefine('web')], covers: 'service' },
  command('protect'),
  { ...command('protect web --off'), after: [undefine('web')], covers: 'service' },
];

export const serviceCommands: readonly Sample[] = [...lookups, ...registrations, ...routing];
