// The definition of a service: its selector, ports, traffic split and failover.
import type { VNode } from 'preact';
import { policyText, portText, selectorText } from '../../../shared/model/routing/rule-text.ts';
import { splitTraffic } from '../../../shared/model/routing/split-traffic.ts';
import type { Loaded, Session } from '../api-client/session.ts';
import { pluralize } from '../model/format.ts';
import type { Definition } from '../model/messages.ts';
import { Badge } from './badges.tsx';
import { Link, toService } from './link.tsx';
import { unlessAbsent } from './states.tsx';
import { useResponse } from './use-response.ts';
import { policyFrom } from '../../../shared/model/routing/call-policy.ts';

/** The value is undefined for a service without a definition. */
export function useDefinition(
  session: Session,
  namespace: string,
  name: string,
): Loaded<Definition> {
  const path = `definitions/${encodeURIComponent(name)}?${new URLSearchParams({ namespace })}`;
  // A definition can change without changing an instance, so it is also polled.
  const changedAtMs = session.catalogue.service(namespace, name)?.changedAtMs;
  const { value, problem } = useResponse<{ readonly definition: Definition }>(
    session,
    path,
    `${changedAtMs} ${session.pollCount}`,
  );
  return { value: value?.definition, problem: unlessAbsent(problem) };
}

export function DefinitionFacts({ definition }: { readonly definition: Definition }): VNode {
  const { selector, ports, split, failover, status } = definition;
  const policy = policyText(policyFrom(definition.call_policy));
  const shares = splitTraffic(definition).map(
    ({ subset, text, state }) => `${text} ${subset} (${state})`,
  );
  return (
    <section class="definition" aria-label="Definition" tabIndex={0}>
      {status.incomplete ? (
        <p class="outage" role="alert">
          The definition is incomplete: a limit was reached, so some instances were not copied or
          reweighted. Narrow the definition or raise max_definition_members.
        </p>
      ) : undefined}
      <dl class="facts">
        {selector === null ? undefined : <Lines name="Selector" lines={[selectorText(selector)]} />}
        {ports.length === 0 ? undefined : <Lines name="Ports" lines={ports.map(portText)} />}
        {split.length === 0 ? undefined : <Lines name="Split" lines={shares} />}
        {failover.length === 0 ? undefined : <Failover definition={definition} />}
        {policy === '' ? undefined : <Lines name="Call policy" lines={[policy]} />}
      </dl>
    </section>
  );
}

interface LinesProps {
  readonly name: string;
  readonly lines: readonly string[];
}

const Lines = ({ name, lines }: LinesProps): VNode => (
  <div>
    <dt>{name}</dt>
    {lines.map((line) => (
      <dd key={line}>{line}</dd>
    ))}
  </div>
);

function Failover({ definition }: { readonly definition: Definition }): VNode {
  const { namespace, failover, min_healthy: minHealthy, status } = definition;
  return (
    <div>
      <dt>Failover below {pluralize(minHealthy || 1, 'healthy instance')}</dt>
      {failover.map((service) => (
        <dd key={service}>
          <Link to={toService(namespace, service)}>{service}</Link>{' '}
          {status.active_failover.includes(service) ? (
            <Badge variant="draining">active</Badge>
          ) : (
            <span class="muted">standby</span>
          )}
        </dd>
      ))}
    </div>
  );
}
