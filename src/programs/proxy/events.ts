// Events that the proxy reports to its owner.

export interface RouteName {
  readonly namespace: string;
  /** `*` for a listener that routes by host name. */
  readonly service: string;
  /** A named port, or undefined for the instances' main port. */
  readonly port: string | undefined;
}

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

export type ProxyEvent =
  | { readonly kind: 'listening'; readonly route: RouteName; readonly at: ListenAddress }
  /** Binding failed. Reported once, although binding is retried until it succeeds. */
  | {
      readonly kind: 'not-listening';
      readonly route: RouteName;
      readonly at: ListenAddress;
      readonly error: unknown;
    }
  | { readonly kind: 'closed'; readonly route: RouteName; readonly at: ListenAddress }
  /** Client connections are failing. Not reported again until a connection has been served. */
  | { readonly kind: 'failing'; readonly route: RouteName; readonly error: unknown }
  /** The route has recovered after `failing`. */
  | { readonly kind: 'served-again'; readonly route: RouteName }
  /**
   * The connection limit is reached, so new connections are reset. Not reported again until fewer
   * than half the limit are open.
   */
  | { readonly kind: 'full'; readonly limit: number };

export type EmitEvent = (event: ProxyEvent) => void;
