// A weight of 0 selects the default, because protobuf cannot distinguish it from an absent field.
// Users of other load balancers expect 0 to stop traffic, so input formats that can detect an
// explicit 0 produce a warning.

export const NO_TRAFFIC_ADVICE =
  'to stop traffic, set the status to draining or starting, or use rollcall maintenance on';

export const ZERO_WEIGHT_WARNING = `0 means the default weight of 100; ${NO_TRAFFIC_ADVICE}`;
