// npm run suite -- python: clients in Python against real clusters.
import { test } from 'vitest';
import { generatedClient } from './generated.ts';
import { plainClient } from './plain.ts';
import { reflectionClient } from './reflection.ts';

test('examples/python-requests', plainClient);
test('grpcio, by reflection', reflectionClient);
test('generated from the OpenAPI document', generatedClient);
