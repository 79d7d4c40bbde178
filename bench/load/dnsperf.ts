// DNS load from dnsperf (Debian package: dnsperf), which is faster than a JavaScript client.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { splitAddress } from '../../src/shared/net/address/address.ts';

export interface QueryOptions {
  /** host:port. */
  readonly address: string;
  /** For example `example.com A`. */
  readonly query: string;
  readonly seconds: number;
  readonly inFlight: number;
  /** Default: as fast as the server responds. */
  readonly perSecond?: number;
}

export interface QueryResults {
  readonly responses: number;
  readonly lost: number;
  readonly seconds: number;
}

const run = promisify(execFile);
const SOURCES = 4;

/** Rejects on an error response, or if dnsperf is not installed. */
export async function runQueries(options: QueryOptions): Promise<QueryResults> {
  const { address, query, seconds, inFlight, perSecond } = options;
  const directory = mkdtempSync(join(tmpdir(), 'dnsperf-'));
  const file = join(directory, 'questions');
  writeFileSync(file, `${query}\n`);
  const { host, port } = splitAddress(address);
  const targetArgs = ['-s', host, '-p', String(port), '-d', file, '-c', String(SOURCES)];
  const rateArgs = perSecond === undefined ? [] : ['-Q', String(perSecond)];
  const limitArgs = ['-l', String(seconds), '-q', String(inFlight)];
  try {
    const { stdout } = await run('dnsperf', [...targetArgs, ...limitArgs, ...rateArgs]);
    const read = (label: string): number =>
      Number(new RegExp(`${label}:\\s+([\\d.]+)`).exec(stdout)?.[1]);
    const responses = read('Queries completed');
    if (!stdout.includes(`NOERROR ${responses} `))
      throw new Error(`not all responses were NOERROR: ${stdout}`);
    return { responses, lost: read('Queries lost'), seconds: read(String.raw`Run time \(s\)`) };
  } finally {
    rmSync(directory, { recursive: true });
  }
}
