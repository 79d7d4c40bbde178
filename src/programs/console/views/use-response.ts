// A hook that fetches from the current node and refetches on changes, at most once a second.
import { useEffect, useRef, useState } from 'preact/hooks';
import { ApiError } from '../api-client/request.ts';
import type { Session } from '../api-client/session.ts';

interface FetchState<T> {
  /** The last successful response for this path. */
  readonly value: T | undefined;
  /** The error of the last request, if it failed. */
  readonly problem: ApiError | undefined;
}

const EMPTY = { value: undefined, problem: undefined };
const MIN_INTERVAL_MS = 1000;

/** Refetches whenever `refreshKey` changes. */
export function useResponse<T>(session: Session, path: string, refreshKey: unknown): FetchState<T> {
  const [state, update] = useState<FetchState<T> & { readonly path: string }>({ path, ...EMPTY });
  const sentAtMs = useRef(0);
  const url = session.nodes.current.url;
  useEffect(() => {
    let isActive = true;
    const isNewPath = state.path !== path;
    const pauseMs = isNewPath ? 0 : Math.max(0, sentAtMs.current + MIN_INTERVAL_MS - Date.now());
    const timer = setTimeout(() => {
      sentAtMs.current = Date.now();
      session.get<T>(path).then(
        (value) => isActive && update({ path, value, problem: undefined }),
        (problem: ApiError) =>
          isActive &&
          update((last) => ({ path, value: last.path === path ? last.value : undefined, problem })),
      );
    }, pauseMs);
    return () => {
      isActive = false;
      clearTimeout(timer);
    };
  }, [session, path, url, refreshKey]);
  return state.path === path ? state : EMPTY;
}
