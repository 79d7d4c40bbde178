package local.rollcall;

import com.google.protobuf.MessageLite;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.lite.ProtoLiteUtils;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.util.concurrent.TimeUnit;
import rollcall.client.Wire;

/** A call. All its attempts send the same request, and so the same request id. */
record Rpc<R extends MessageLite>(String method, MessageLite request, R responseType) {
  static final Rpc<Wire.StatusResponse> STATUS =
      new Rpc<>(
          "Cluster/Status",
          Wire.StatusRequest.getDefaultInstance(),
          Wire.StatusResponse.getDefaultInstance());

  MethodDescriptor<MessageLite, R> descriptor(MethodDescriptor.MethodType type) {
    return MethodDescriptor.newBuilder(
            ProtoLiteUtils.marshaller(request), ProtoLiteUtils.marshaller(responseType))
        .setFullMethodName("rollcall.v1." + method)
        .setType(type)
        .build();
  }

  R attempt(Channel channel, Metadata headers, long timeoutMs) {
    try {
      return ClientCalls.blockingUnaryCall(
          ClientInterceptors.intercept(channel, MetadataUtils.newAttachHeadersInterceptor(headers)),
          descriptor(MethodDescriptor.MethodType.UNARY),
          CallOptions.DEFAULT.withDeadlineAfter(timeoutMs, TimeUnit.MILLISECONDS),
          request);
    } catch (StatusRuntimeException e) {
      throw RollcallException.of(e.getStatus());
    }
  }
}
