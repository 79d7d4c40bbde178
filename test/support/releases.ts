// The commits of the releases. Tests build them, and their golden files have these names.

export interface Release {
  readonly version: string;
  readonly commit: string;
}

export const LAST_RELEASE: Release = { version: '0.7.0', commit: 'e60c0173' };

export const EARLIER_RELEASES: readonly Release[] = [
  { version: '0.6.0', commit: '6e9394ed' },
  { version: '0.5.0', commit: 'e4e68b3' },
  { version: '0.4.0', commit: 'c66c229' },
  { version: '0.3.0', commit: 'a6967ec' },
  { version: '0.2.0', commit: '3b0f2b9' },
  { version: '0.1.0', commit: '8a57bee' },
];

export const RELEASES: readonly Release[] = [LAST_RELEASE, ...EARLIER_RELEASES];

/** It precedes 0.1.0, and has no membership changes, snapshots or backups. */
export const PREVIEW: Release = { version: 'preview', commit: 'dd80a71' };
