// The membership marker: records in the data directory that this node's incarnation is a member
// (guarantee G14). Until this marker is durable, the node may restart with an empty log under the
// same incarnation, so the node must not send anything in its role as a member.
import type { LogIndex } from '../../../shared/lib/ids.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';

/** The fatal error when the marker cannot be written. */
export const MARKER_WRITE_FAILED =
  'the cluster membership could not be recorded in the data directory';

interface Context extends Pick<Environment, 'options'> {
  readonly membership: MembershipView;
}

export class MembershipMarker {
  readonly #node: Context;
  #state: 'unwritten' | 'writing' | 'written' = 'unwritten';

  constructor(node: Context) {
    this.#node = node;
  }

  /** Whether the configuration in effect names this incarnation and the marker is unwritten. */
  get needsWrite(): boolean {
    const { record, selfStatus } = this.#node.membership;
    return this.#state !== 'written' && record !== undefined && selfStatus !== 'outside';
  }

  /** A message for the node's status. Undefined unless the marker is being written. */
  get problem(): string | undefined {
    if (this.#state !== 'writing') return undefined;
    return 'this node is recording its membership in the data directory: until then it neither votes nor acknowledges entries';
  }

  /**
   * The log may already contain the membership when it is opened. The marker must then be written
   * before anything else starts.
   */
  async writeAtStart(lastIndex: LogIndex): Promise<void> {
    if (this.needsWrite && this.#node.membership.index <= lastIndex) await this.write();
  }

  /**
   * Call only once the membership entry is durable. Otherwise a crash between the two writes would
   * leave a member whose log lacks that entry.
   */
  async write(): Promise<void> {
    const { record } = this.#node.membership;
    if (record === undefined || this.#state === 'written') return;
    this.#state = 'writing';
    await this.#node.options.markFormed(record.clusterUuid);
    this.#state = 'written';
  }

  /** Called when cluster bootstrap has written the marker. */
  markWritten(): void {
    this.#state = 'written';
  }
}
