// Users of other load balancers expect a weight of 0 to stop traffic, but in protobuf it is an absent
// field, which selects the default. Every format that can tell the two apart rejects an explicit 0.

export const NO_TRAFFIC_ADVICE =
  'to stop traffic, set the status to draining or starting, or use rollcall maintenance on';

export const ZERO_WEIGHT_PROBLEM = `0 is not allowed: omit it for the default of 100; ${NO_TRAFFIC_ADVICE}`;
