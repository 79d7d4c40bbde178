// Runs before each test file: fixes the seed of all property tests. TEST_SEED overrides it.
import * as fc from 'fast-check';

const seed = Number(process.env['TEST_SEED'] || 1);
if (!Number.isSafeInteger(seed)) throw new Error('TEST_SEED must be a whole number');
fc.configureGlobal({ seed });
