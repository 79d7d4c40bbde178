// Process exit codes, for scripts and supervisors (docs/operations/troubleshooting.md).

export const EXIT = {
  done: 0,
  failed: 1,
  usage: 2,
  outcomeUnknown: 3,
  diskError: 10,
  damagedData: 11,
  stateDiffers: 12,
  brokenInvariant: 13,
  dataDirRefused: 14,
} as const;

/** The exit codes of a node that cannot continue. */
export type FatalCode = (typeof EXIT)[Exclude<
  keyof typeof EXIT,
  'done' | 'failed' | 'usage' | 'outcomeUnknown'
>];

const DESCRIPTIONS: Readonly<Record<number, string>> = {
  [EXIT.done]: 'done',
  [EXIT.failed]: 'failed',
  [EXIT.usage]: 'invalid usage or configuration',
  [EXIT.outcomeUnknown]: 'outcome unknown',
  [EXIT.diskError]: 'disk error',
  [EXIT.damagedData]: 'corrupt data that needs an operator',
  [EXIT.stateDiffers]: 'state differs from the majority',
  [EXIT.brokenInvariant]: 'a broken invariant',
  [EXIT.dataDirRefused]:
    'data-dir in use, inaccessible, or from another node, cluster or newer version',
};

export function describeExit(code: number): string {
  return DESCRIPTIONS[code] ?? 'unexpected exit';
}

/** Exit codes that a restart cannot fix without operator action. */
export const NEEDS_OPERATOR: ReadonlySet<number> = new Set([
  EXIT.usage,
  EXIT.damagedData,
  EXIT.stateDiffers,
  EXIT.dataDirRefused,
]);
