// Updates the route without adding a browser history entry, for search and filter input.
import { type Route, writeRoute } from '../model/route.ts';

export function replaceRoute(route: Route): void {
  history.replaceState(undefined, '', writeRoute(route));
  dispatchEvent(new HashChangeEvent('hashchange'));
}
