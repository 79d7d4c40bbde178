// Services with one active instance whose program keeps failing, as one node has observed them.

export interface CrashLoop {
  /** The leases that have ended unplanned within the window. */
  readonly failures: number;
  /** Why the last one ended, for display. */
  readonly cause: string;
}

export interface CrashLoops {
  /** The services that may be in a crash loop. */
  candidates(): readonly { readonly namespace: string; readonly serviceName: string }[];
  get(namespace: string, serviceName: string): CrashLoop | undefined;
}
