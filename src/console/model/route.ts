// Hash-based routing, which gives every view a shareable URL.
import { type DisplayStatus, STATUSES } from './display-status.ts';

export type Route =
  | { readonly view: 'services'; readonly text: string; readonly status: DisplayStatus | undefined }
  | {
      readonly view: 'service';
      readonly namespace: string;
      readonly name: string;
      readonly status: DisplayStatus | undefined;
    }
  | { readonly view: 'instance'; readonly namespace: string; readonly id: string }
  | { readonly view: 'history' | 'cluster' };

const DEFAULT_NAMESPACE = 'default';

export function readRoute(fragment: string): Route {
  const [path = '', query = ''] = fragment.replace(/^#?\/?/, '').split('?');
  const [first = '', second] = path.split('/').map(safeDecode);
  const params = new URLSearchParams(query);
  const namespace = params.get('namespace') ?? DEFAULT_NAMESPACE;
  const status = STATUSES.find((one) => one === params.get('status'));
  if (first === 'services' && second) return { view: 'service', namespace, name: second, status };
  if (first === 'instances' && second) return { view: 'instance', namespace, id: second };
  if (first === 'history' || first === 'cluster') return { view: first };
  return { view: 'services', text: params.get('q') ?? '', status };
}

export function writeRoute(route: Route): string {
  switch (route.view) {
    case 'services':
      return `#/services${queryOf({ q: route.text, status: route.status })}`;
    case 'service':
      return `#/services/${encodeURIComponent(route.name)}${queryOf(route)}`;
    case 'instance':
      return `#/instances/${encodeURIComponent(route.id)}${queryOf(route)}`;
    case 'history':
    case 'cluster':
      return `#/${route.view}`;
  }
}

function queryOf(fields: {
  readonly q?: string;
  readonly status?: DisplayStatus | undefined;
  readonly namespace?: string;
}): string {
  const { q = '', status = '', namespace = DEFAULT_NAMESPACE } = fields;
  const pairs = { q, status, namespace: namespace === DEFAULT_NAMESPACE ? '' : namespace };
  const text = String(new URLSearchParams(Object.entries(pairs).filter(([, value]) => value)));
  return text && `?${text}`;
}

/** Tolerates invalid percent-encoding in a typed URL. */
function safeDecode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
