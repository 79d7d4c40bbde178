// The documented default of every limit.
export { defaultLimits } from '../../src/shared/config/limits.ts';
