// Mutants of the containment of `run --single`: a descendant outlives the lease, or another process
// is killed.
import { inArea, type Mutant, patch, tests } from '../mutant.ts';

const DESCENDANTS = 'programs/cli/run/descendants.ts';
const detector = tests('unit/programs/cli/containment-process.test.ts');
const inFile =
  (file: string) =>
  (name: string, find: string, replace = ''): Mutant =>
    inArea('containment')(name, detector, `programs/cli/run/${file}.ts`, find, replace);
const markers = inFile('markers');
const descendants = inFile('descendants');
const containment = inFile('containment');
const tree = inFile('process-tree');
const watchdog = inFile('lease-watchdog');
const main = inFile('lease-watchdog-main');

export const containmentMutants: readonly Mutant[] = [
  inFile('process-host')('the environment is not marked', '...contained?.environment,'),
  markers('the limit is not compared', 'lockLimitOf(pid) === lockLimit', 'false'),
  markers('the timer slack is not compared', 'timerSlackOf(pid) === timerSlack', 'false'),
  markers('the timer slack suffices', 'hasRelatedGroup(pid, since) ?', 'true ?'),
  markers('all runs share a variable', "randomBytes(12).toString('hex').toUpperCase()", "'A'"),
  descendants('children are not descendants', 'this.#members.has(parentPid) ||'),
  descendants('a descendant is forgotten', 'if (isMember || (', 'if (false || ('),
  descendants("the program's session is ignored", 'if (pid === program) this.#sessions.add(pid);'),
  descendants(
    "a daemon's session is ignored",
    'this.#sessions.has(session)',
    'session === this.#program',
  ),
  descendants("an older daemon's session is killed", '!foreign.has(session) && '),
  descendants("another leader's session is killed", ' && !this.#hasOtherLeader(session)'),
  inArea('containment')(
    'a reused pid is a descendant',
    detector,
    DESCENDANTS,
    ' || readStat(pid)?.startTime !== startTime',
    '',
    patch(DESCENDANTS, 'this.#members.get(pid) === stat.startTime', 'this.#members.has(pid)'),
  ),
  descendants('an empty result rests on the cache', 'this.#scan(true)', 'this.#scan(false)'),
  inFile('process-table')('a process ends with its main thread', ' && stat.threads <= 1'),
  descendants('the watchdog is a descendant', ' && pid !== this.#watchdogPid()'),
  descendants('SIGKILL is sent once', 'this.#isClosed ? [] : (this.list() ?? [])', '[]'),
  descendants('SIGKILL continues with the next program', 'this.#isClosed = true;'),
  descendants('the process group is not killed', "sendSignal(-program, 'SIGKILL');", ';'),
  containment(
    'there is no periodic scan',
    'this.#inspect(descendants), SCAN_EVERY_MS',
    'this.#inspect(descendants), 1e9',
  ),
  watchdog('a frozen watchdog is kept', '> MAX_UNREAD_BYTES', '> 1e12'),
  tree('only the session is awaited', 'this.#descendants ? this.#descendants.list() : '),
  tree('daemons get no SIGKILL', 'void this.#descendants.kill();'),
  tree('su kills its command early', 'isSu(target)', 'false'),
  containment('the program is unknown to the watchdog', 'this.#descendants = descendants;'),
  containment('the deadline is not set', 'this.#deadlineMs = hostClockMs() + remainingMs();'),
  containment('a process of another user is not reported', "=== 'EPERM'", "=== 'none'"),
  watchdog('the watchdog is not replaced', 'setTimeout(() => this.start(), waitMs)', 'undefined'),
  watchdog('a suspend is not counted', "existsSync('/proc/uptime')", 'false'),
  watchdog('the watchdog ends before the program', 'this.#state().lineage === undefined', 'true'),
  main('the watchdog is named rollcall', "= 'lease-watchdog';", "= 'lease-watchdog rollcall';"),
  main('a signal ends the watchdog', 'process.on(signal, () => undefined)', 'void signal'),
  main('the death of run is ignored', ".on('close', kill)"),
  main('the deadline is ignored', 'if (remainingMs <= 0) kill();', 'if (remainingMs <= 0) return;'),
  main('the deadline is not polled', 'Math.min(POLL_MS, remainingMs)', 'remainingMs'),
  main('the known descendants are ignored', 'descendants.merge(state.lineage);'),
];
