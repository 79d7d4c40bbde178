// Why a service is down or degraded, with the response that a failed check has kept.
import type { VNode } from 'preact';
import { serviceState } from '../../../shared/model/health/service-state.ts';
import type { Session } from '../api-client/session.ts';
import type { Service } from '../model/catalogue.ts';
import { countsOf } from '../model/group.ts';
import type { Explanation, InstanceResponse } from '../model/messages.ts';
import { useResponse } from './use-response.ts';

interface OutageProps {
  readonly session: Session;
  readonly service: Service;
  readonly explanation: Explanation;
}

export function Outage({ session, service, explanation }: OutageProps): VNode {
  const state = serviceState(countsOf(service));
  const { cause, example_id: id } = explanation;
  const path = `instances/${encodeURIComponent(id)}?namespace=${service.namespace}&consistency=stale`;
  const { value } = useResponse<InstanceResponse>(session, path, explanation);
  const body = value?.checks.find((check) => check.status === 'unhealthy' && check.body)?.body;
  return (
    <div class={state === 'down' ? 'diagnosis' : 'diagnosis wide-only'} role="status">
      <b class={state === 'down' ? 'unhealthy' : 'warning'}>
        {state.replace(/^./, (first) => first.toUpperCase())}: {cause}
      </b>
      {body && (
        <span class="response" title={body}>
          {id} responded: <code>{body}</code>
        </span>
      )}
      {explanation.remedy && <span>{explanation.remedy}</span>}
    </div>
  );
}
