// Why a service has no healthy instance, with the response that a failed check has kept.
import type { VNode } from 'preact';
import type { Session } from '../api-client/session.ts';
import type { Service } from '../model/catalogue.ts';
import type { Explanation, InstanceResponse } from '../model/messages.ts';
import { useResponse } from './use-response.ts';

interface OutageProps {
  readonly session: Session;
  readonly service: Service;
  readonly explanation: Explanation;
}

export function Outage({ session, service, explanation }: OutageProps): VNode {
  const { outage_cause: cause, outage_example_id: id = '' } = explanation;
  const path = `instances/${encodeURIComponent(id)}?namespace=${service.namespace}&consistency=stale`;
  const { value } = useResponse<InstanceResponse>(session, path, explanation);
  const body = value?.checks.find((check) => check.status === 'unhealthy' && check.body)?.body;
  return (
    <div class="diagnosis" role="status">
      <b class="unhealthy">Down: {cause}</b>
      {body && (
        <span class="response" title={body}>
          {id} responded: <code>{body}</code>
        </span>
      )}
    </div>
  );
}
