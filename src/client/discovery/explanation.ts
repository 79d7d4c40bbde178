// The registry's explanation of why instances do or do not receive traffic.
import type { ExplainRequest } from '../../shared/schema/gen/rollcall/v1/ExplainRequest.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { checkOptions } from '../core/options/option-names.ts';
import { readOnce, READ_OPTIONS, type AskOptions } from './read-once.ts';
import { STATUSES, type Status } from './instance.ts';

/** The output of `rollcall explain`. Do not parse the text: it may change in any version. */
export interface Explanation {
  /** The registry revision that this describes, as a decimal string. */
  readonly revision: string;
  /**
   * A one-line summary of the service or instance. For an unregistered instance, states what
   * removed it or suggests a similar id.
   */
  readonly summary: string;
  /**
   * For a registered instance, its own entry. For a service, the instances that receive no traffic;
   * the registry returns at most 100.
   */
  readonly reasons: readonly Reason[];
}

/** The explanation for one instance. */
export interface Reason {
  readonly id: string;
  readonly status: Status;
  /**
   * Why the instance does or does not receive traffic, what determined its status and when, and
   * what would change that status.
   */
  readonly sentence: string;
}

/** @internal */
export async function fetchExplanation(
  api: RegistryApi,
  closed: AbortSignal,
  subject: Pick<ExplainRequest, 'namespace' | 'instance_id' | 'service_name'>,
  options: AskOptions,
): Promise<Explanation> {
  checkOptions(options, READ_OPTIONS);
  const { revision, summary, reasons } = await readOnce(api, closed, options, (read, context) =>
    api.explain({ ...subject, read }, context),
  );
  return {
    revision,
    summary,
    reasons: reasons.map(({ instance_id: id, status, sentence }) => ({
      id,
      status: STATUSES[status] ?? 'unhealthy',
      sentence,
    })),
  };
}
