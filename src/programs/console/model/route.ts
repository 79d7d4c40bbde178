// Hash-based routing, which gives every view a shareable URL with its filters and sort order.
import { type DisplayStatus, LABELS, STATUSES } from './display-status.ts';

interface TableState {
  readonly text: string;
  readonly status: DisplayStatus | undefined;
  /** See sorting.ts. '' is the table's default order. */
  readonly sort: string;
}

/** In lists and in the history, the namespace '' selects all namespaces. */
export interface ListRoute extends TableState {
  readonly view: 'services' | 'hosts';
  readonly namespace: string;
}

export interface HistoryRoute {
  readonly view: 'history';
  readonly namespace: string;
  readonly service: string;
  readonly instance: string;
  /** A period such as `1h`, or '' for all history. */
  readonly since: string;
  readonly text: string;
}

export type Route =
  | ListRoute
  | HistoryRoute
  | ({ readonly view: 'service'; readonly namespace: string; readonly name: string } & TableState)
  | ({ readonly view: 'host'; readonly name: string } & TableState)
  | { readonly view: 'instance'; readonly namespace: string; readonly id: string }
  | { readonly view: 'tokens'; readonly text: string; readonly sort: string }
  | { readonly view: 'cluster' };

const DEFAULT_NAMESPACE = 'default';

export function readRoute(fragment: string): Route {
  const [, path = '', query = ''] = /^#?\/?([^?]*)\??(.*)$/s.exec(fragment) ?? [];
  const [first = '', name] = path.split('/').map(safeDecode);
  const params = new URLSearchParams(query);
  const param = (key: string): string => params.get(key) ?? '';
  const scope = param('namespace').trim().toLowerCase().replace(/^\*$/, '');
  const namespace = scope || DEFAULT_NAMESPACE;
  const [text, sort] = [param('q'), param('sort')];
  const table = {
    status: STATUSES.find((one) => [one, LABELS[one]].includes(param('status'))),
    sort,
    text,
  };
  if (first === 'services' && name) return { view: 'service', namespace, name, ...table };
  if (first === 'hosts' && name) return { view: 'host', name, ...table };
  if (first === 'instances' && name) return { view: 'instance', namespace, id: name };
  if (first === 'tokens') return { view: first, text, sort };
  if (first === 'cluster') return { view: first };
  if (first === 'history') {
    const [service, instance, since] = [param('service'), param('instance'), param('since')];
    return { view: first, namespace: scope, service, instance, since, text };
  }
  return { view: first === 'hosts' ? first : 'services', namespace: scope, ...table };
}

export function writeRoute(route: Route): string {
  switch (route.view) {
    case 'service':
    case 'instance': {
      const namespace = route.namespace === DEFAULT_NAMESPACE ? '' : route.namespace;
      const name = route.view === 'service' ? route.name : route.id;
      return `#/${route.view}s/${encodeURIComponent(name)}${queryOf({ ...route, namespace })}`;
    }
    case 'host':
      return `#/hosts/${encodeURIComponent(route.name)}${queryOf(route)}`;
    case 'services':
    case 'hosts':
    case 'history':
    case 'tokens':
    case 'cluster':
      return `#/${route.view}${queryOf(route)}`;
  }
}

/** The route's fields that are query parameters, in the order of the URL. */
const QUERY_FIELDS = ['text', 'status', 'namespace', 'service', 'instance', 'since', 'sort'];

function queryOf(route: Route): string {
  const values = new Map<string, string | undefined>(Object.entries(route));
  const query = new URLSearchParams();
  for (const field of QUERY_FIELDS) {
    const value = values.get(field);
    if (value) query.set(field === 'text' ? 'q' : field, value);
  }
  return String(query) && `?${query}`;
}

/** Tolerates invalid percent-encoding in a typed URL. */
function safeDecode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
