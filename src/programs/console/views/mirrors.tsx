// The mirrors, from the metadata of their leases (shared/model/mirror/mirror-status.ts), and their
// problems.
import { categoryOf } from '../../../shared/model/health/condition.ts';
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import {
  type DefinitionReferences,
  findMirrorProblems,
  type MirrorProblem,
} from '../../../shared/model/mirror/mirror-problems.ts';
import {
  lagText,
  MIRROR_KEY,
  MIRROR_SERVICE,
  type MirrorStatus,
  parseStatus,
} from '../../../shared/model/mirror/mirror-status.ts';
import type { ApiError } from '../api-client/request.ts';
import { type Loaded, LOADING, type Session } from '../api-client/session.ts';
import type { History } from '../model/messages.ts';
import { useLoad, useResponse } from './use-response.ts';

const HEADINGS = ['Mirror', 'State', 'Records', 'Skipped', 'Lag', 'Source', 'Problem'];
const LEASE_HISTORY = `history?service_name=${MIRROR_SERVICE}&page_size=1000&consistency=stale`;
/** The history is large, so it is fetched when a mirror starts or stops, and else once a minute. */
const POLLS_PER_HISTORY = 12;

/** The status of each mirror with a current or recently removed lease; undefined if stopped. */
function mirrorsOf({ catalogue }: Session): Map<string, MirrorStatus | undefined> {
  const service = catalogue.service('default', MIRROR_SERVICE);
  const mirrors = new Map<string, MirrorStatus | undefined>();
  for (const { instance, gone } of service === undefined ? [] : catalogue.entries(service)) {
    const ageMs = Date.now() - Number(instance.registered_at_ms);
    const status = parseStatus(instance.instance_id, instance.metadata, ageMs);
    const isStopped = gone !== undefined || categoryOf(instance) === 'failing';
    if (status !== undefined) mirrors.set(status.name, isStopped ? undefined : status);
  }
  return mirrors;
}

interface DefinitionPage {
  readonly definitions: readonly DefinitionReferences[];
  readonly next_page_token: string;
}

async function listDefinitions(session: Session): Promise<readonly DefinitionReferences[]> {
  const definitions: DefinitionReferences[] = [];
  let token = '';
  do {
    const query = new URLSearchParams({ namespace: '*', consistency: 'stale', page_token: token });
    const page = await session.get<DefinitionPage>(`definitions?${query}`);
    definitions.push(...page.definitions);
    token = page.next_page_token;
  } while (token !== '');
  return definitions;
}

async function hasRecords(session: Session, name: string): Promise<boolean> {
  const query = `namespace=*&metadata.${MIRROR_KEY}=${encodeURIComponent(name)}&page_size=1&consistency=stale`;
  const page = await session.get<{ readonly instances: readonly unknown[] }>(
    `services/*/instances?${query}`,
  );
  return page.instances.length > 0;
}

async function hasInstances(
  session: Session,
  namespace: string,
  service: string,
): Promise<boolean> {
  const page = await session.get<{ readonly instances: readonly unknown[] }>(
    `services/${service}/instances?namespace=${namespace}&page_size=1&consistency=stale`,
  );
  return page.instances.length > 0;
}

/** The problems that `rollcall status` reports. With a `problem`, there may be more of them. */
export function useMirrorProblems(session: Session): Loaded<readonly MirrorProblem[]> {
  const { pollCount } = session;
  const active = [...mirrorsOf(session).values()].flatMap((status) => status ?? []);
  const historyKey = `${active.map(({ name }) => name).join()} ${Math.floor(pollCount / POLLS_PER_HISTORY)}`;
  const history = useResponse<History>(session, LEASE_HISTORY, historyKey);
  const states = active.map(({ name, state }) => `${name} ${state}`).join();
  const isLoaded = session.catalogue.isLoaded && (history.value ?? history.problem) !== undefined;
  const load = async (): Promise<Loaded<readonly MirrorProblem[]>> => {
    if (!isLoaded) return LOADING;
    let problem = history.problem;
    // A failed lookup must not hide the problems that are known without it.
    const orElse = <T,>(lookup: Promise<T>, fallback: T): Promise<T> =>
      lookup.catch((error: ApiError) => {
        problem = error;
        return fallback;
      });
    const value = await findMirrorProblems({
      active,
      leaseChanges: history.value?.entries ?? [],
      nowMs: Date.now(),
      definitions: () => orElse(listDefinitions(session), []),
      hasRecords: (name) => orElse(hasRecords(session, name), false),
      hasInstances: (namespace, service) =>
        orElse(hasInstances(session, namespace, service), false),
    });
    return { value, problem: problem?.isRetryable ? problem : undefined };
  };
  const refreshKey = useMemo(() => ({}), [pollCount, states, history]);
  return useLoad(session, String(isLoaded), load, refreshKey).value ?? LOADING;
}

interface MirrorsProps {
  readonly session: Session;
  readonly problems: readonly MirrorProblem[];
}

export function Mirrors({ session, problems }: MirrorsProps): VNode | undefined {
  const mirrors = mirrorsOf(session);
  const names = new Set([...mirrors.keys(), ...problems.map(({ name }) => name)]);
  if (names.size === 0) return undefined;
  return (
    <section>
      <h2>Mirrors</h2>
      <div class="wide" role="region" aria-label="Mirrors" tabIndex={0}>
        <table class="plain">
          <thead>
            <tr>
              {HEADINGS.map((heading) => (
                <th key={heading} scope="col">
                  {heading}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {[...names].toSorted().map((name) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <Status status={mirrors.get(name)} />
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Status({ status }: { readonly status: MirrorStatus | undefined }): VNode {
  if (status === undefined) {
    return (
      <td colSpan={HEADINGS.length - 1} class="unhealthy">
        not running
      </td>
    );
  }
  const { state, records, skipped, lagMs, source, problem } = status;
  return (
    <>
      <td class={state === 'synced' || state === 'syncing' ? '' : 'unhealthy'}>{state}</td>
      <td>{records}</td>
      <td>{skipped}</td>
      <td>{lagText(lagMs)}</td>
      <td>{source}</td>
      <td>{problem}</td>
    </>
  );
}
