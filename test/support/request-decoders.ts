// The gRPC request decoders that the decoder tests and fuzz targets exercise.
import { decoderOf, slicedDecoderOf } from '../../src/api/grpc/request-decoder.ts';

export const decode = {
  register: decoderOf('RegisterRequest'),
  registerBatch: slicedDecoderOf('RegisterBatchRequest'),
  deregister: decoderOf('DeregisterRequest'),
  setStatus: decoderOf('SetStatusRequest'),
  heartbeat: decoderOf('HeartbeatRequest'),
  getInstance: decoderOf('GetInstanceRequest'),
  listInstances: decoderOf('ListInstancesRequest'),
  listServices: decoderOf('ListServicesRequest'),
  watch: decoderOf('WatchRequest'),
  addMember: decoderOf('AddMemberRequest'),
  memberId: decoderOf('MemberRequest'),
  healthCheck: decoderOf('HealthCheckRequest'),
};
