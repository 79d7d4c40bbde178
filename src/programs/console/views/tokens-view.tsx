// The token list: each grant with its permissions and expiry. The API never returns a secret.
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { formatDuration, pluralize } from '../model/format.ts';
import { accessOf, can, type Grants, type ListedGrant } from '../model/permissions.ts';
import type { Route } from '../model/route.ts';
import { wordsOf } from '../model/search.ts';
import { parseOrder, type SortColumns, sortRows } from '../model/sorting.ts';
import { Badge, Timestamp } from './badges.tsx';
import { replaceRoute } from './replace-route.ts';
import { SortHeadings } from './sort-headings.tsx';
import { LoadState } from './states.tsx';
import { Search } from './toolbar.tsx';
import { useResponse } from './use-response.ts';

interface GrantPage extends Grants {
  readonly caller: string;
  readonly grants: readonly ListedGrant[];
  readonly next_page_token: string;
}

const COLUMNS: SortColumns<ListedGrant> = {
  name: ({ name }) => name,
  allow: ({ allow }) => allow.join(),
  expires: ({ expires_at_ms: atMs }) => Number(atMs) || Number.POSITIVE_INFINITY,
  type: ({ proof }) => proof,
  created: ({ created_at_ms: atMs }) => Number(atMs),
};
const HEADINGS = [
  ['Name', 'name'],
  ['Permissions', 'allow'],
  ['Expires', 'expires'],
  ['Type', 'type'],
  ['Created', 'created'],
] as const;
const MAX_ROWS = 200;
const EXPIRY_WARNING_MS = 7 * 86_400_000;

interface TokensViewProps {
  readonly session: Session;
  readonly route: Extract<Route, { readonly view: 'tokens' }>;
}

export function TokensView({ session, route }: TokensViewProps): VNode {
  const { value, problem } = useResponse<GrantPage>(session, 'tokens', session.pollCount);
  const list = useMemo(
    () => value && <GrantList page={value} route={route} />,
    [value, route.text, route.sort],
  );
  return (
    <section class="page">
      <h1>Tokens</h1>
      <LoadState what="the tokens" value={value} problem={problem} />
      {list}
    </section>
  );
}

function GrantList({
  page,
  route,
}: {
  readonly page: GrantPage;
  readonly route: TokensViewProps['route'];
}): VNode {
  if (!page.closed) {
    return (
      <p>
        Access control is off. To enable it, run <code>rollcall token bootstrap</code>.
      </p>
    );
  }
  const words = wordsOf(route.text);
  const found = page.grants.filter(({ name, allow, networks }) => {
    const text = [name, ...allow, ...networks].join('\n').toLowerCase();
    return words.every((word) => text.includes(word));
  });
  const rows = sortRows(found, route.sort, COLUMNS).slice(0, MAX_ROWS);
  const isPartial = rows.length < found.length || page.next_page_token !== '';
  return (
    <>
      <div class="toolbar">
        <Search
          hint="names, permissions"
          text={route.text}
          onText={(text) => replaceRoute({ ...route, text })}
        />
      </div>
      <div class="wide" role="region" aria-label="Grants" tabIndex={0}>
        <table class="plain grants">
          <thead>
            <SortHeadings
              headings={HEADINGS}
              order={parseOrder(route.sort, COLUMNS)}
              onSort={(sort) => replaceRoute({ ...route, sort })}
            />
          </thead>
          <tbody>{rows.map((grant) => grantRow(grant, page.caller))}</tbody>
        </table>
      </div>
      <p class="muted" role="status">
        {pluralize(rows.length, 'grant')} shown.{' '}
        {isPartial && 'There are more: search, or run rollcall token list.'}
        {!can(accessOf(page).rules, 'operate', '*', '*') &&
          'Listing the grants of others requires operate:*.'}
      </p>
    </>
  );
}

const grantRow = (grant: ListedGrant, caller: string): VNode => (
  <tr key={grant.name}>
    <th scope="row">
      {grant.name}
      {grant.name === caller ? <span class="muted"> (you)</span> : undefined}
    </th>
    <td>
      {grant.allow.map((rule) => (
        <div key={rule}>{rule}</div>
      ))}
    </td>
    <td>{expiryOf(Number(grant.expires_at_ms))}</td>
    <td>{[grant.proof, ...grant.networks].join(' ')}</td>
    <td>
      <Timestamp ms={grant.created_at_ms} />
      {grant.created_by && <span class="muted"> by {grant.created_by}</span>}
    </td>
  </tr>
);

function expiryOf(atMs: number): VNode | string {
  if (atMs === 0) return 'never';
  const leftMs = atMs - Date.now();
  if (leftMs <= 0) return <Badge variant="unhealthy">expired</Badge>;
  if (leftMs > EXPIRY_WARNING_MS) return <Timestamp ms={atMs} />;
  return <Badge variant="warning">{`in ${formatDuration(leftMs, Math.round)}`}</Badge>;
}
