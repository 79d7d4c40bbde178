// A sample header for the tests of the snapshot and backup streams.
import { logIndex, revision, term } from '../../../../src/shared/lib/ids.ts';
import type { StreamHeader } from '../../../../src/core/ports/snapshot-stream.ts';

export const header: StreamHeader = {
  clusterId: 'test',
  clusterUuid: '0123456789abcdef0123456789abcdef',
  index: logIndex(4711),
  term: term(3),
  configuration: { index: logIndex(12), payload: new Uint8Array([1, 2, 255]) },
  meta: { revision: revision(900), registryTimeMs: 12_345, hash: '00ff00ff00ff00ff' },
};
