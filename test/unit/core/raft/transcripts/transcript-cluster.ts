// A Raft cluster that logs its events as lines, for comparison with a transcript.
import type { RaftConfig, Ready } from '../../../../../src/core/raft/index.ts';
import { RaftCluster } from '../../../../support/raft/cluster.ts';
import type { Packet } from '../../../../support/raft/network.ts';
import type { NodeConfig, Observer, RaftNode } from '../../../../support/raft/node.ts';
import { describeBatch, describeEntries, describeEvent, describeMessage } from './describe.ts';

export class TranscriptCluster extends RaftCluster {
  config: Partial<RaftConfig> = {};
  /** The lines logged since they were last removed. */
  readonly lines: string[] = [];
  /** Stable names for the random contexts of ReadIndex requests. */
  readonly #contexts = new Map<number, string>();

  protected configOf({ id, starts }: RaftNode): NodeConfig {
    return { ...this.config, seed: this.ids.indexOf(id) + 1 + 100 * starts };
  }

  protected observerOf(node: RaftNode): Observer {
    const log = (line: string): void => void this.lines.push(`${node.id} ${line}`);
    let previous: Ready | undefined;
    return {
      write: (batch) => log(`has written ${describeBatch(batch)}`),
      poll(ready) {
        if (previous) linesAfterWrite(previous).forEach(log);
        if (ready) linesBeforeWrite(ready, node).forEach(log);
        previous = ready;
      },
    };
  }

  override arrive(packet: Packet): void {
    const text = describeMessage(packet.message, (context) => this.#nameOf(context));
    const lost = this.network.isBlocked(packet) ? ' (lost)' : '';
    this.lines.push(`${packet.from} -> ${packet.to} ${text}${lost}`);
    super.arrive(packet);
  }

  #nameOf(context: number): string {
    const name = this.#contexts.get(context) ?? `question ${this.#contexts.size + 1}`;
    this.#contexts.set(context, name);
    return name;
  }
}

function linesBeforeWrite(ready: Ready, { diskMode }: RaftNode): readonly string[] {
  const { events, appended, persist, pullSnapshotFrom } = ready;
  return [
    ...events.flatMap((event) => describeEvent(event) ?? []),
    ...appended.map(({ token, index, term }) => `appends proposal ${token} as ${index}@${term}`),
    ...(persist && diskMode === 'stalled' ? [`begins to write ${describeBatch(persist)}`] : []),
    ...(pullSnapshotFrom ? [`is to pull a snapshot from ${pullSnapshotFrom}`] : []),
  ];
}

function linesAfterWrite({ install, committed, reads, rejected }: Ready): readonly string[] {
  return [
    ...(install ? [`puts the snapshot up to ${install.index}@${install.term} in place`] : []),
    ...(committed.length > 0 ? [`commits ${describeEntries(committed)}`] : []),
    ...reads.map(({ token, index }) => `may read ${token} once ${index} is applied`),
    ...rejected.map(({ token, reason }) => `rejects ${token}: ${reason}`),
  ];
}
