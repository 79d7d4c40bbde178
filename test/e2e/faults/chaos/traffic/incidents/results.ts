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
  'Unbound',
  'Consul',
] as const;
export type CallerKind = (typeof CALLER_KINDS)[number];

/** A caller sends about three requests a second. With a sixth of that, it has stalled. */
const MAX_MS_PER_REQUEST = 2000;

/** `errors` is for a service with no instance left: requests fail, and no response is wrong. */
export type Expectation = 'success' | 'errors' | 'anything';

export interface MarkedCall extends Call {
  /** The response came from a program that must get no traffic. */
  readonly isWrong?: boolean;
  /** An instance had just failed, which the caller could not know yet. Counted, but not judged. */
  readonly isBeforeDetection?: boolean;
}

interface Count {
  readonly kind: CallerKind;
  readonly sent: number;
  readonly failed: number;
  readonly wrong: number;
}

export interface Trial {
  readonly incident: string;
  readonly isProtected: boolean;
  readonly expectation: Expectation;
  readonly kinds: readonly CallerKind[];
}

export interface Result extends Pick<Trial, 'incident' | 'isProtected'> {
  readonly durationMs: number;
  readonly counts: readonly Count[];
  readonly beforeDetection: readonly Count[];
  /** The incident passed if there are none. */
  readonly problems: readonly string[];
}

const isWrong = (call: MarkedCall): boolean => call.isWrong === true;

const VIOLATES: Readonly<Record<Expectation, (call: MarkedCall) => boolean>> = {
  success: (call) => isFailure(call) || isWrong(call),
  errors: isWrong,
  anything: () => false,
};

function countOf(kind: CallerKind, calls: readonly MarkedCall[]): Count {
  const own = calls.filter((call) => call.kind === kind);
  return {
    kind,
    sent: own.length,
    failed: own.filter(isFailure).length,
    wrong: own.filter(isWrong).length,
  };
}

/** `errors` are those that ended the incident early. */
export function judge(
  { incident, isProtected, expectation, kinds }: Trial,
  calls: readonly MarkedCall[],
  { startMs, endMs }: Pick<Call, 'startMs' | 'endMs'>,
  errors: readonly string[] = [],
): Result {
  const durationMs = endMs - startMs;
  const problems = [...errors];
  const early = calls.filter((call) => call.isBeforeDetection);
  const judged = calls.filter((call) => !call.isBeforeDetection);
  // A request that fails may first wait for its timeout.
  const tooFew = expectation === 'success' ? durationMs / MAX_MS_PER_REQUEST : 0;
  for (const kind of kinds) {
    const own = judged.filter((call) => call.kind === kind);
    const violations = own.filter(VIOLATES[expectation]);
    const [first] = violations;
    if (first !== undefined) {
      const when = `${((first.endMs - startMs) / 1000).toFixed(1)} s`;
      const problem = first.problem?.slice(0, 160) ?? `wrong response from ${first.instance}`;
      problems.push(
        `${kind}: ${violations.length} of ${own.length}, first after ${when}: ${problem}`,
      );
    } else if (own.length <= tooFew) problems.push(`${kind} sent only ${own.length} requests`);
  }
  const counts = kinds.map((kind) => countOf(kind, judged));
  const beforeDetection = kinds.map((kind) => countOf(kind, early));
  return { incident, isProtected, durationMs, counts, beforeDetection, problems };
}

export const hasPassed = ({ problems }: Result): boolean => problems.length === 0;

const select = (results: readonly Result[], incident: string, isProtected: boolean) =>
  results.filter((one) => one.incident === incident && one.isProtected === isProtected);

function totalOf(counts: readonly Count[]): Omit<Count, 'kind'> {
  const sum = (key: 'sent' | 'failed' | 'wrong') =>
    counts.reduce((total, one) => total + one[key], 0);
  return { sent: sum('sent'), failed: sum('failed'), wrong: sum('wrong') };
}

/** Whether protection raised the share of wrong responses, or that of all unsuccessful requests. */
export function isWorseProtected(incident: string, results: readonly Result[]): boolean {
  const sharesOf = (isProtected: boolean) => {
    const own = select(results, incident, isProtected);
    const { sent, failed, wrong } = totalOf(own.flatMap(({ counts }) => counts));
    return { wrong: wrong / sent, unsuccessful: (failed + wrong) / sent };
  };
  const [on, off] = [sharesOf(true), sharesOf(false)];
  return on.wrong > off.wrong || on.unsuccessful > off.unsuccessful;
}

function cellOf(counts: readonly Count[]): string {
  const { sent, failed, wrong } = totalOf(counts);
  return sent === 0 ? '-' : `${failed}/${wrong}/${sent}`;
}

/**
 * A Markdown table of failed/wrong/sent requests from the fault on, for each incident with and
 * without protection.
 */
export function tableOf(incidents: readonly string[], results: readonly Result[]): string {
  const rowOf = (incident: string, isProtected: boolean): readonly string[] => {
    const own = select(results, incident, isProtected);
    if (own.length === 0) return [];
    const counts = own.flatMap((result) => [...result.beforeDetection, ...result.counts]);
    return [
      incident,
      isProtected ? 'on' : 'off',
      `${own.filter(hasPassed).length}/${own.length}`,
      cellOf(counts),
      ...CALLER_KINDS.map((kind) => cellOf(counts.filter((one) => one.kind === kind))),
      cellOf(own.flatMap((result) => result.beforeDetection)),
    ];
  };
  const rows = incidents.flatMap((incident) => [rowOf(incident, true), rowOf(incident, false)]);
  const head = [
    'incident',
    'protection',
    'seeds passed',
    'all',
    ...CALLER_KINDS,
    'of which before detection',
  ];
  const lines = [head, head.map(() => '---'), ...rows.filter((cells) => cells.length > 0)];
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
