// The grpc-java client. For each input line "ID TARGET", it makes one call and prints "ID OUTCOME".
package interop;

import com.google.protobuf.StringValue;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.stub.ClientCalls;
import java.util.HashMap;
import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

public class Client {
  static final StringValue EMPTY = StringValue.getDefaultInstance();
  static final MethodDescriptor<StringValue, StringValue> NAME =
      MethodDescriptor.newBuilder(ProtoUtils.marshaller(EMPTY), ProtoUtils.marshaller(EMPTY))
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("interop.Provider/Name")
          .build();

  static Channel dial(String target) {
    var builder = Grpc.newChannelBuilder(target, InsecureChannelCredentials.create());
    if (System.getenv("RETRIES") == null) {
      builder.disableRetry();
    }
    return builder.build();
  }

  static String call(Channel channel) {
    try {
      var options = CallOptions.DEFAULT.withDeadlineAfter(10, TimeUnit.SECONDS);
      return ClientCalls.blockingUnaryCall(channel, NAME, options, EMPTY).getValue();
    } catch (RuntimeException error) {
      var code = Status.fromThrowable(error).getCode().value();
      return "error " + code + " " + error.toString().replace('\n', ' ');
    }
  }

  public static void main(String[] args) {
    var channels = new HashMap<String, Channel>();
    var threads = Executors.newCachedThreadPool();
    System.out.println("ready");
    for (var input = new Scanner(System.in); input.hasNext(); ) {
      var id = input.next();
      var channel = channels.computeIfAbsent(input.next(), Client::dial);
      threads.execute(() -> System.out.println(id + " " + call(channel)));
    }
    System.exit(0);
  }
}
