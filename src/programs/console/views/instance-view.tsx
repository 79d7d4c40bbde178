// The instance view: address, status with its explanation, metadata and permitted actions.
import { checkTitle } from '../../../shared/model/health/condition.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { TEXT_FIELDS } from '../../../shared/model/instance/instance-fields.ts';
import type { ComponentChildren, VNode } from 'preact';
import type { Session } from '../api-client/session.ts';
import type { Entry } from '../model/group.ts';
import { checkSchedule, checkSource, checkState } from '../model/check-source.ts';
import type { Explanation, InstanceResponse, Instance } from '../model/messages.ts';
import type { Route } from '../model/route.ts';
import { formatExactDuration } from '../model/format.ts';
import { Actions, instanceActions } from './actions.tsx';
import { HistoryList } from './history.tsx';
import { Breadcrumb, CopyOf, Link, Namespace, toHost } from './link.tsx';
import { Ago, Badge, Timestamp, StatusBadge } from './badges.tsx';
import { Empty, LoadError, MissingPermissions, Readable, unlessAbsent } from './states.tsx';
import { useResponse } from './use-response.ts';

const ACTION_PERMISSIONS = ['deregister', 'operate'] as const;

interface InstanceViewProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'instance' }>;
}

export const InstanceView = ({ session, route }: InstanceViewProps): VNode => (
  <Readable session={session} namespace={route.namespace}>
    <InstancePage session={session} route={route} />
  </Readable>
);

function InstancePage({ session, route: { namespace, id } }: InstanceViewProps): VNode {
  const entry = session.catalogue.instance(namespace, id);
  const target = `${encodeURIComponent(id)}?namespace=${encodeURIComponent(namespace)}`;
  const refreshKey = `${entry?.changedAtMs} ${session.pollCount}`;
  const fetched = useResponse<InstanceResponse>(session, `instances/${target}`, refreshKey);
  const explanation = useResponse<Explanation>(session, `explain/${target}`, refreshKey);
  const exists = entry !== undefined && entry.gone === undefined;
  return (
    <div class="split detail">
      <section class="fill scrolled">
        <div class="title">
          <Breadcrumb namespace={namespace} service={entry?.instance.service_name} />
          <h1>
            {id}
            <Namespace name={namespace} />
          </h1>
          {entry === undefined ? undefined : <StatusBadge entry={entry} />}
          {exists && fetched.value?.checks.some(({ warning }) => warning) ? (
            <Badge variant="warning">a check has a warning</Badge>
          ) : undefined}
          {entry === undefined ? undefined : <CopyOf instance={entry.instance} />}
          <p>{explanation.value?.summary}</p>
          <LoadError
            what="the details"
            problem={explanation.problem ?? unlessAbsent(fetched.problem)}
          />
          {exists ? (
            <Actions
              key={entry.key}
              session={session}
              subject={id}
              actions={instanceActions(session, entry.instance)}
            />
          ) : undefined}
          {exists && !entry.instance.copy_of && (
            <MissingPermissions
              session={session}
              needs={ACTION_PERMISSIONS}
              namespace={namespace}
              service={entry.instance.service_name}
            />
          )}
        </div>
        {entry === undefined ? (
          <Empty session={session} namespace={namespace}>
            <p class="empty">No instance is registered with this id.</p>
          </Empty>
        ) : (
          <>
            {exists ? <Checks fetched={fetched.value} /> : undefined}
            <Facts entry={entry} fetched={exists ? fetched.value?.instance : undefined} />
          </>
        )}
      </section>
      <aside tabIndex={0}>
        <h2>History</h2>
        <HistoryList session={session} scope={{ namespace, instance_id: id }} />
      </aside>
    </div>
  );
}

interface FactProps {
  readonly name: string;
  readonly children: ComponentChildren;
}

const Fact = ({ name, children }: FactProps): VNode => (
  <div>
    <dt>{name}</dt>
    <dd>{children}</dd>
  </div>
);

interface FactsProps {
  readonly entry: Entry;
  /**
   * The instance as just fetched from the leader. The watch stream does not report heartbeats, so
   * `entry` may have an outdated last heartbeat time.
   */
  readonly fetched: Instance | undefined;
}

function ttlText({ permanent, ttl_ms: ttlMs }: Instance): string {
  if (permanent) return 'none (permanent)';
  return ttlMs === 0 ? 'none (health checks only)' : formatExactDuration(ttlMs);
}

const Facts = ({ entry: { instance }, fetched }: FactsProps): VNode => (
  <>
    <dl class="facts">
      <Fact name="Address">
        <code>{instanceAddress(instance)}</code>
      </Fact>
      <Fact name="Host">
        <Link to={toHost(instance.host)}>{instance.host}</Link>
      </Fact>
      {Object.entries(instance.ports).map(([name, port]) => (
        <Fact key={name} name={`Port ${name}`}>
          {port}
        </Fact>
      ))}
      {instance.origin ? <Fact name="Origin">{instance.origin.source}</Fact> : undefined}
      {instance.origin?.agent ? <Fact name="Agent">{instance.origin.agent}</Fact> : undefined}
      <LastHeartbeat instance={fetched ?? instance} />
      {instance.copy_of ? undefined : <Fact name="Heartbeat TTL">{ttlText(instance)}</Fact>}
      <Fact name="Registered">
        <Timestamp ms={instance.registered_at_ms} />
      </Fact>
      {TEXT_FIELDS.map(({ name }) => (
        <Fact key={name} name={name.charAt(0).toUpperCase() + name.slice(1).replaceAll('_', ' ')}>
          {instance[name] || '—'}
        </Fact>
      ))}
      <Fact name="Weight">
        {instance.weight}
        {instance.registered_weight ? ` (registered ${instance.registered_weight})` : ''}
      </Fact>
      <Fact name="Tags">{instance.tags.join(', ') || '—'}</Fact>
      <Fact name="Generation">{instance.generation}</Fact>
    </dl>
    {Object.keys(instance.metadata).length === 0 ? undefined : (
      <table class="plain">
        <caption>Metadata</caption>
        <tbody>
          {Object.entries(instance.metadata).map(([name, value]) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>
                {/^https?:\/\/[!-~]+$/i.test(value) ? (
                  <a href={value} target="_blank" rel="noreferrer">
                    {value}
                  </a>
                ) : (
                  value
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    )}
  </>
);

/** Renders nothing for an instance that sends no heartbeats. */
function LastHeartbeat({ instance }: { readonly instance: Instance }): VNode | undefined {
  if (instance.ttl_ms === 0 || instance.copy_of) return undefined;
  // Until the first heartbeat, the API reports the time of the registration.
  const hasSent = Number(instance.last_heartbeat_ms) > Number(instance.registered_at_ms);
  return hasSent ? (
    <Fact name="Last heartbeat">
      <Ago ms={instance.last_heartbeat_ms} />
    </Fact>
  ) : undefined;
}

function Checks({
  fetched,
}: {
  readonly fetched: InstanceResponse | undefined;
}): VNode | undefined {
  if (fetched === undefined || fetched.checks.length === 0) return undefined;
  return (
    <section class="checks" aria-label="Checks">
      {fetched.checks.map((result) => {
        const check = fetched.instance.checks.find(({ name }) => name === result.name);
        const [variant, label] = checkState(result);
        const [schedule, source] = [checkSchedule(check), checkSource(result, check)];
        return (
          <div key={result.name}>
            <h2>
              Check {checkTitle(result.name)} <Badge variant={variant}>{label}</Badge>
            </h2>
            <dl class="facts">
              {schedule && <Fact name="Probe">{schedule}</Fact>}
              {source && <Fact name="Checked by">{source}</Fact>}
              {result.status === 'starting' ? undefined : (
                <Fact name="Since">
                  <Timestamp ms={result.since_ms} />
                </Fact>
              )}
              {result.output && (
                <Fact name="Last output">
                  <samp>
                    {result.output}
                    {result.body && `\n${result.body}`}
                  </samp>
                </Fact>
              )}
            </dl>
          </div>
        );
      })}
    </section>
  );
}
