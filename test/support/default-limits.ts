// The documented default of every limit.
export { defaultLimits } from '../../src/config/limits.ts';
