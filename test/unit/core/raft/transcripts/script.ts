// The interpreter for transcript commands, one per line. README.md in this folder lists them.
import { assert, defined } from '../../../../../src/shared/lib/assert.ts';
import { logIndex, nodeId } from '../../../../../src/shared/lib/ids.ts';
import { raftDefaults } from '../../../../../src/core/raft/index.ts';
import { entries, logStart, members, payloadOf } from '../../../../support/raft/entries.ts';
import { describeEntries, describeView } from './describe.ts';
import { TranscriptCluster } from './transcript-cluster.ts';

type Command = (cluster: TranscriptCluster, ...args: string[]) => unknown;

const encoder = new TextEncoder();

const commands: Readonly<Record<string, Command>> = {
  cluster: (cluster, ...args) => {
    const nodes = args.map((arg) => arg.split(/[=@]/));
    const compacted = logStart(members(nodes.map(([id]) => id).join(' ')));
    for (const [id = '', terms = '', term] of nodes) {
      const log = entries(...terms.split(',').filter(Boolean).map(Number));
      cluster.add(id, { compacted, log, term: term === undefined ? undefined : Number(term) });
    }
  },
  config: (cluster, ...args) => {
    for (const arg of args) {
      const [name = '', value] = arg.split('=');
      assert(name in raftDefaults, `there is a setting ${name}`);
      cluster.config = { ...cluster.config, [name]: Number(value) };
    }
  },
  elect: (cluster, id) => {
    timeOut(cluster, id);
    cluster.deliver();
    cluster.lines.length = 0;
    logState(cluster, id);
  },
  tick: (cluster, id, count = '1') => cluster.tick(id, Number(count)),
  timeout: timeOut,
  heartbeat: (cluster, id) => cluster.tick(id, 5),
  propose: (cluster, id, ...texts) => {
    const proposals = texts.map((text, at) => ({ token: at + 1, payload: encoder.encode(text) }));
    cluster.step(id, { kind: 'propose', proposals });
  },
  read: (cluster, id, token) => cluster.step(id, { kind: 'readIndex', token: Number(token) }),
  deliver: (cluster, ...links) => cluster.deliver(pattern(links)),
  hop: (cluster, ...links) => {
    for (const packet of cluster.network.take(pattern(links))) cluster.arrive(packet);
  },
  lose: ({ network, lines }, ...links) =>
    lines.push(`${network.take(pattern(links)).length} messages are lost`),
  cut: (cluster, ...links) => {
    for (const link of expand(cluster, links)) cluster.network.cutLinks.add(link);
  },
  mend: (cluster, ...links) => {
    for (const link of expand(cluster, links)) cluster.network.cutLinks.delete(link);
  },
  slow: (cluster, id) => {
    cluster.node(id).diskMode = 'stalled';
  },
  persist: (cluster, id) => cluster.node(id).persist(),
  join: (cluster, id) => cluster.add(id),
  change: (cluster, id, token, lists = '') => {
    const [voters = '', learners = ''] = lists.replaceAll(',', ' ').split('/');
    const payload = payloadOf(members(voters, learners));
    cluster.step(id, { kind: 'proposeMembership', token: Number(token), payload });
  },
  transfer: (cluster, id, target) =>
    cluster.step(id, { kind: 'transferLeadership', target: target ? nodeId(target) : undefined }),
  compact: (cluster, id, index) =>
    cluster.step(id, { kind: 'compact', index: logIndex(Number(index)) }),
  forget: (cluster, id) => {
    cluster.node(id).rollBack(0);
    cluster.start(id);
  },
  snapshot: (cluster, id, source) => cluster.node(id).receiveSnapshot(cluster.node(source).state),
  restart: (cluster, id) => cluster.start(id),
  gone: (cluster, id, peer) => cluster.step(id, { kind: 'peerDisconnected', peer: nodeId(peer) }),
  unreachable: (cluster, id, peer) =>
    cluster.step(id, { kind: 'peerUnreachable', peer: nodeId(peer) }),
  gap: (cluster, id, ticks) => cluster.step(id, { kind: 'clockGap', ticks: Number(ticks) }),
  state: (cluster, ...ids) => {
    for (const id of ids.length > 0 ? ids : cluster.ids) logState(cluster, id);
  },
  log: (cluster, id) => cluster.lines.push(describeEntries(cluster.node(id).disk.log)),
};

function logState(cluster: TranscriptCluster, id: string): void {
  cluster.lines.push(`${id} ${describeView(cluster.view(id))}`);
}

function timeOut(cluster: TranscriptCluster, id: string): void {
  assert(cluster.view(id).role !== 'leader', 'a leader has no election timeout');
  const before = cluster.network.packets.length;
  for (let ticks = 0; cluster.network.packets.length === before; ticks++) {
    assert(ticks < 60, 'an election timeout ends');
    cluster.tick(id);
  }
}

/** `n1->n2` one link, `n1->` all from n1, `->n2` all to n2, nothing: all. */
function pattern(args: readonly string[]): (link: { from: string; to: string }) => boolean {
  if (args.length === 0) return () => true;
  const links = args.map((arg) => arg.split('->'));
  return ({ from, to }) =>
    links.some(([source, target]) => (!source || source === from) && (!target || target === to));
}

/** The links that match the patterns, as keys of `Network.cutLinks`. */
function expand({ ids }: TranscriptCluster, args: readonly string[]): readonly string[] {
  const links = ids.flatMap((from) => ids.map((to) => ({ from, to })));
  return links.filter(pattern(args)).map(({ from, to }) => `${from} ${to}`);
}

/** Runs a script and returns it with each command's output. Keeps comments and empty lines. */
export function runScript(script: string): string {
  const lines: string[] = [];
  const cluster = new TranscriptCluster();
  for (const line of script.split('\n')) {
    if (line.startsWith('    ')) continue;
    lines.push(line);
    if (line === '' || line.startsWith('#')) continue;
    const [name = '', ...args] = line.split(' ');
    defined(commands[name], `there is a command ${name}`)(cluster, ...args);
    lines.push(...cluster.lines.splice(0).map((output) => `    ${output}`));
  }
  return lines.join('\n');
}
