// Runs a node's request validation without a node, for `rollcall validate`.
import { decoderOf, slicedDecoderOf } from '../../api/grpc/request-decoder.ts';
import { parseDefinition } from '../../api/validation/definition.ts';
import { parseRegister, parseRegisterBatch } from '../../api/validation/request.ts';
import type { Limits } from '../../shared/config/limits.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';

function complete<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Each takes an encoded request, and throws the error with which a node would reject it. */
export const validateRequest = {
  register(bytes: Buffer, limits: Limits): void {
    parseRegister(decoderOf('RegisterRequest')(bytes, limits), limits);
  },
  registerBatch(bytes: Buffer, limits: Limits): void {
    const input = complete(slicedDecoderOf('RegisterBatchRequest')(bytes, limits));
    complete(parseRegisterBatch(input, limits));
  },
  putDefinition(bytes: Buffer, limits: Limits): void {
    const { definition } = decoderOf('PutDefinitionRequest')(bytes, limits);
    if (definition !== undefined) parseDefinition(definition, limits);
  },
};
