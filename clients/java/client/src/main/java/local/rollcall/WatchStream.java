package local.rollcall;

import com.google.protobuf.MessageLite;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import rollcall.client.Wire;

/** One Watch call. It reads a message only when the previous one has been taken. */
final class WatchStream extends ClientCall.Listener<Wire.WatchResponse> {
  final Connection node;
  final List<Wire.Change> buffer = new ArrayList<>();
  boolean inReset;

  /** The revision to acknowledge. Guarded by the service's lock. */
  long applied;

  private final Wire.WatchRequest request;
  private final ClientCall<MessageLite, Wire.WatchResponse> call;
  private final BlockingQueue<Object> events = new LinkedBlockingQueue<>();
  private Wire.WatchRequest acknowledged;

  WatchStream(Connection node, Wire.WatchRequest request) {
    this.node = node;
    this.request = request;
    var rpc = new Rpc<>("Registry/Watch", request, Wire.WatchResponse.getDefaultInstance());
    call =
        node.channel
            .newCall(
                rpc.descriptor(MethodDescriptor.MethodType.BIDI_STREAMING), CallOptions.DEFAULT);
  }

  void start(Metadata headers, List<String> inUse) {
    acknowledged = acknowledgement(inUse);
    call.start(this, headers);
    call.sendMessage(request.toBuilder().mergeFrom(acknowledged).build());
    call.request(1);
  }

  void acknowledge(List<String> inUse) {
    Wire.WatchRequest next = acknowledgement(inUse);
    if (!next.equals(acknowledged)) {
      acknowledged = next;
      call.sendMessage(next);
    }
  }

  private Wire.WatchRequest acknowledgement(List<String> inUse) {
    var partial = Wire.PartialAcknowledgement.newBuilder().setRevision(applied).addAllInUse(inUse);
    var message = Wire.WatchRequest.newBuilder();
    return (inUse.isEmpty() ? message.setAcknowledge(applied) : message.setPartial(partial))
        .build();
  }

  /** Returns null after the timeout, and throws if the stream has ended. */
  Wire.WatchResponse poll(long timeoutMs) throws InterruptedException {
    Object event = events.poll(timeoutMs, TimeUnit.MILLISECONDS);
    if (event instanceof io.grpc.Status status) {
      throw RollcallException.of(status);
    }
    if (event != null) {
      call.request(1);
    }
    return (Wire.WatchResponse) event;
  }

  void cancel() {
    call.cancel("the client has closed the stream", null);
  }

  @Override
  public void onMessage(Wire.WatchResponse message) {
    events.add(message);
  }

  @Override
  public void onClose(io.grpc.Status status, Metadata trailers) {
    events.add(status);
  }
}
