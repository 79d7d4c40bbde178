// Judges the requests of an incident, and sums the results of all seeds in a table.
import { type Call, isFailure } from '../../../../../support/deployment/calls.ts';

export const CALLER_KINDS = [
  'SDK',
  'proxy',
  'Go',
  'Python',
  'gRPC',
  'Envoy',
  'DNS',
  'Consul',
] as const;
export type CallerKind = (typeof CALLER_KINDS)[number];

/** A caller sends about three requests a second. With a sixth of that, it has stalled. */
const MAX_MS_PER_REQUEST = 2000;

interface Count {
  readonly kind: CallerKind;
  readonly sent: number;
  readonly failed: number;
}

export interface Result {
  readonly incident: string;
  readonly durationMs: number;
  readonly counts: readonly Count[];
  /** The incident passed if there are none. */
  readonly problems: readonly string[];
}

/** `errors` are those that ended the incident early. */
export function judge(
  incident: string,
  calls: readonly Call[],
  { startMs, endMs }: Pick<Call, 'startMs' | 'endMs'>,
  errors: readonly string[] = [],
): Result {
  const durationMs = endMs - startMs;
  const problems = [...errors];
  const counts = CALLER_KINDS.map((kind) => {
    const own = calls.filter((call) => call.kind === kind);
    const failed = own.filter(isFailure);
    const [first] = failed;
    if (first !== undefined) {
      const when = `${((first.endMs - startMs) / 1000).toFixed(1)} s`;
      const problem = first.problem?.slice(0, 160);
      problems.push(`${kind}: ${failed.length} of ${own.length}, first after ${when}: ${problem}`);
    } else if (own.length * MAX_MS_PER_REQUEST <= durationMs)
      problems.push(`${kind} sent only ${own.length} requests`);
    return { kind, sent: own.length, failed: failed.length };
  });
  return { incident, durationMs, counts, problems };
}

export const hasPassed = ({ problems }: Result): boolean => problems.length === 0;

/** A Markdown table with a row for each incident, and failed/sent requests for each kind of caller. */
export function tableOf(incidents: readonly string[], results: readonly Result[]): string {
  const rows = incidents.map((incident) => {
    const own = results.filter((result) => result.incident === incident);
    const cells = CALLER_KINDS.map((kind) => {
      const counts = own.flatMap((result) => result.counts).filter((one) => one.kind === kind);
      const sum = (key: 'sent' | 'failed') => counts.reduce((total, one) => total + one[key], 0);
      return `${sum('failed')}/${sum('sent')}`;
    });
    return [incident, `${own.filter(hasPassed).length}/${own.length}`, ...cells];
  });
  const head = ['incident', 'seeds passed', ...CALLER_KINDS];
  const lines = [head, head.map(() => '---'), ...rows];
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
