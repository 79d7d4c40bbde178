// Runs before each test file: fixes the seed of all property tests.
import * as fc from 'fast-check';
import { TEST_SEED } from './test-variables.ts';

fc.configureGlobal({ seed: TEST_SEED });
