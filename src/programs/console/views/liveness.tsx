// The connection indicator: the connected node, or the time and cause of the disconnect.
import type { ComponentChildren, VNode } from 'preact';
import type { Session } from '../api-client/session.ts';
import { Timestamp } from './badges.tsx';

export function Liveness({ session }: { readonly session: Session }): VNode {
  const { liveness, status, nodes } = session;
  const node = nodes.current.nodeId;
  switch (liveness.kind) {
    case 'connecting':
      return <Indicator variant="waiting">connecting</Indicator>;
    case 'live':
      if (status?.leader_id === '')
        return <Indicator variant="lost">no leader: writes are unavailable</Indicator>;
      return <Indicator variant="live">{node === '' ? 'live' : `live from ${node}`}</Indicator>;
    case 'paused':
      return <Indicator variant="waiting">paused</Indicator>;
    case 'unauthorized':
      return <Indicator variant="waiting">not signed in</Indicator>;
    case 'disconnected':
      if (!liveness.allFailed)
        return <Indicator variant="waiting">{`reconnecting to ${node}`}</Indicator>;
      return <Outdated text="not live" sinceMs={liveness.sinceMs} />;
    case 'stale': {
      const text = status?.leader_id === '' ? 'no leader: not current' : 'not current';
      return <Outdated text={text} sinceMs={liveness.sinceMs} />;
    }
  }
}

const Outdated = (props: { readonly text: string; readonly sinceMs: number }): VNode => (
  <Indicator variant="lost">
    {props.text}
    {props.sinceMs === 0 ? undefined : (
      <>
        {' since '}
        <Timestamp ms={props.sinceMs} />
      </>
    )}
  </Indicator>
);

interface IndicatorProps {
  readonly variant: 'live' | 'waiting' | 'lost';
  readonly children: ComponentChildren;
}

const Indicator = ({ variant, children }: IndicatorProps): VNode => (
  <span class={`liveness ${variant}`} role="status">
    <i />
    <span>{children}</span>
  </span>
);

/**
 * A banner shown once every node has failed. While the console keeps retrying, the banner links to
 * the same page on each node.
 */
export function UnavailableNotice({ session }: { readonly session: Session }): VNode | undefined {
  const { liveness, nodes } = session;
  if (liveness.kind !== 'disconnected' || !liveness.allFailed) return undefined;
  return (
    <p class="outage" role="alert">
      No node is responding ({liveness.problem}), so this page may be out of date. Retrying:{' '}
      {[...new Set(nodes.all)].map(({ nodeId, url }, position) => (
        <span key={url}>
          {position > 0 ? ', ' : ''}
          <a href={`${url}${location.hash}`}>{nodeId || new URL(url).host}</a>
        </span>
      ))}
    </p>
  );
}
