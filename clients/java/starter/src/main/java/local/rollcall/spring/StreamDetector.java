package local.rollcall.spring;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.springframework.core.ResolvableType;
import org.springframework.core.codec.ByteArrayEncoder;
import org.springframework.core.io.Resource;
import org.springframework.core.io.buffer.DataBuffer;
import org.springframework.http.MediaType;
import org.springframework.http.codec.EncoderHttpMessageWriter;
import org.springframework.http.codec.HttpMessageWriter;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.util.MultiValueMap;
import org.springframework.web.reactive.function.BodyInserter;
import org.springframework.web.reactive.function.client.ClientRequest;

/**
 * Reports a bodyValue that may be readable only once. WebClient reveals the type of the value only
 * to message writers, so this adds one that accepts nothing.
 */
record StreamDetector(BodyInserter.Context own, Runnable onStream) implements BodyInserter.Context {
  static ClientRequest observe(ClientRequest request, Runnable onStream) {
    return ClientRequest.from(request)
        .body((message, own) -> request.body().insert(message, new StreamDetector(own, onStream)))
        .build();
  }

  @Override
  public List<HttpMessageWriter<?>> messageWriters() {
    List<HttpMessageWriter<?>> writers = new ArrayList<>(own.messageWriters());
    writers.addFirst(
        new EncoderHttpMessageWriter<>(new ByteArrayEncoder()) {
          @Override
          public boolean canWrite(ResolvableType type, MediaType mediaType) {
            if (Stream.of(Resource.class, DataBuffer.class, MultiValueMap.class)
                .anyMatch(kind -> kind.isAssignableFrom(type.toClass()))) {
              onStream.run();
            }
            return false;
          }
        });
    return writers;
  }

  @Override
  public Optional<ServerHttpRequest> serverRequest() {
    return own.serverRequest();
  }

  @Override
  public Map<String, Object> hints() {
    return own.hints();
  }
}
