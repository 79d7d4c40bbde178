// A scenario of the consul-clients suite.
import { join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import type { Cluster } from './cluster.ts';

export const PROGRAMS = join(repositoryRoot(), 'test/e2e/interop/consul/programs');

/** Resolves with a summary. */
type Test = (cluster: Cluster) => Promise<string>;

export interface Scenario {
  readonly name: string;
  /** If the test passes, the next one reuses its cluster. */
  readonly leavesClusterEmpty?: true;
  /** Installs the client, without contacting Rollcall, and returns the test. */
  prepare(this: void): Promise<Test>;
}
