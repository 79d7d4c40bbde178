// The tools that use DNS service discovery, configured as in examples/dns, with their expectations.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../support/harness/environments/command.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { caller, dig, type Driver, getent, proxy, resolver, scrape } from './drivers.ts';

export const examples = join(repositoryRoot(), 'examples', 'dns');
/** The TTL of the registry's DNS responses. */
const TTL_S = 5;

export interface Tool {
  /** The command that prints its version, in its first line. */
  readonly version: readonly [string, ...string[]];
  /** A command that fails if the installed version does not support the example's settings. */
  readonly test?: readonly [string, ...string[]];
  readonly start: Driver;
  /**
   * The maximum seconds until a new instance is used; undefined if the tool sticks to one instance.
   */
  readonly addDelayS: number | undefined;
  /** The maximum seconds for which a removed instance is still used. */
  readonly dropDelayS: number;
  /** Requests that may fail when an instance leaves, and when one is killed. */
  readonly failures: { readonly leaving: number; readonly killed: number; readonly why: string };
}

/** Builds differ in the user and the directories that they expect. */
const nginx = (file: string): [string, ...string[]] => {
  const pidFile = join(tmpdir(), `rollcall-${process.pid}-${file}.pid`);
  const options = ['-e', 'stderr', '-g', `daemon off; user root; pid ${pidFile};`];
  return ['nginx', ...options, '-c', join(examples, file)];
};

const NONE = { leaving: 0, killed: 0, why: 'a failed request is retried elsewhere' };
const IN_FLIGHT = {
  leaving: 0,
  killed: 1,
  why: 'the request in flight when its instance is killed',
};

export const tools: Readonly<Record<string, Tool>> = {
  haproxy: {
    version: ['haproxy', '-v'],
    start: proxy(['haproxy', '-db', '-f', join(examples, 'haproxy.cfg')], 8000),
    addDelayS: 3,
    dropDelayS: 3,
    failures: NONE,
  },
  nginx: {
    version: ['nginx', '-v'],
    start: proxy(nginx('nginx.conf'), 8001),
    addDelayS: TTL_S + 2,
    dropDelayS: TTL_S + 1,
    failures: NONE,
  },
  'nginx-upstream': {
    version: ['nginx', '-v'],
    test: [...nginx('nginx-upstream.conf'), '-t'],
    start: proxy(nginx('nginx-upstream.conf'), 8002),
    addDelayS: TTL_S + 2,
    dropDelayS: TTL_S + 1,
    failures: NONE,
  },
  prometheus: {
    version: ['prometheus', '--version'],
    start: (context) =>
      scrape(
        context,
        [
          'prometheus',
          `--config.file=${join(examples, 'prometheus.yml')}`,
          `--storage.tsdb.path=${context.directory}`,
          '--web.listen-address=127.0.0.1:9090',
        ],
        9090,
      ),
    addDelayS: 20,
    dropDelayS: 15,
    failures: { leaving: 1, killed: 3, why: 'it keeps targets until its next refresh' },
  },
  node: {
    version: ['node', '--version'],
    start: caller(process.execPath, join(examples, 'caller.js')),
    addDelayS: 3,
    dropDelayS: 3,
    failures: IN_FLIGHT,
  },
  go: {
    version: ['go', 'version'],
    start: async (context) => {
      const built = join(context.directory, 'caller');
      // With an empty build cache, Go first compiles its standard library.
      await run('go', ['build', '-o', built, join(examples, 'caller.go')], '', 300_000);
      return caller(built)(context);
    },
    addDelayS: undefined,
    dropDelayS: TTL_S + 1,
    failures: IN_FLIGHT,
  },
  curl: {
    version: ['curl', '--version'],
    start: caller(join(examples, 'caller.sh')),
    addDelayS: undefined,
    dropDelayS: 1,
    failures: IN_FLIGHT,
  },
  getent: {
    version: ['getent', '--version'],
    start: resolver(() => getent('payment')),
    addDelayS: 1,
    dropDelayS: 1,
    failures: NONE,
  },
  dig: {
    version: ['dig', '-v'],
    start: resolver(() => dig('+search', 'payment', 'SRV')),
    addDelayS: 1,
    dropDelayS: 1,
    failures: NONE,
  },
};
