package interop;

import feign.Client;
import feign.Feign;
import feign.Request;
import feign.RequestLine;
import feign.Response;
import feign.Retryer;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.MDC;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.http.HttpMethod;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.http.client.MultipartBodyBuilder;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.http.client.reactive.ReactorClientHttpConnector;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.NoOpResponseErrorHandler;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.reactive.function.client.ClientRequest;
import org.springframework.web.reactive.function.client.WebClient;
import reactor.core.publisher.Flux;

/** Sends any request with any client type, to a service or to an address; see exchange.ts. */
@RestController
class OtherExchanges {
  record Exchange(String type, String method, URI url, int size, String mode) {
    boolean isDirect() {
      return url.getPort() > 0;
    }

    Duration limit() {
      return Duration.ofSeconds(mode.equals("limited") ? 3 : 120);
    }

    HttpMethod httpMethod() {
      return HttpMethod.valueOf(method);
    }
  }

  interface Any {
    @RequestLine("GET")
    Response send();
  }

  private static final ThreadLocal<String> INHERITED = new InheritableThreadLocal<>();

  private final ApplicationContext context;
  private final Map<Duration, JdkClientHttpRequestFactory> factories = new ConcurrentHashMap<>();

  OtherExchanges(ApplicationContext context) {
    this.context = context;
  }

  @Bean
  @LoadBalanced
  RestTemplate anyTemplate() {
    var limited = new SimpleClientHttpRequestFactory();
    limited.setConnectTimeout(3000);
    limited.setReadTimeout(3000);
    var plain = new SimpleClientHttpRequestFactory();
    var template =
        new RestTemplate(
            (url, method) ->
                (url.getQuery().equals("mode=limited") ? limited : plain).createRequest(url, method));
    template.setErrorHandler(new NoOpResponseErrorHandler());
    template.getInterceptors().add((request, body, next) -> {
      request.getHeaders().add("X-Own", "1");
      return next.execute(request, body);
    });
    return template;
  }

  @PostMapping("/exchange")
  String exchange(Exchange one) {
    MDC.put("path", one.url.getPath());
    INHERITED.set(one.url.getPath());
    try {
      return switch (one.type) {
        case "RestTemplate" -> restTemplate(one);
        case "RestClient" -> restClient(one);
        case "WebClient" -> webClient(one);
        default -> feign(one);
      };
    } catch (IOException | RuntimeException e) {
      Throwable cause = NestedExceptionUtils.getMostSpecificCause(e);
      return "error " + e.getClass().getSimpleName() + " " + cause.getClass().getSimpleName();
    }
  }

  private String restTemplate(Exchange one) {
    var template = one.isDirect() ? anyTemplate() : context.getBean("anyTemplate", RestTemplate.class);
    return template.execute(
        one.url,
        one.httpMethod(),
        request -> request.getBody().write(new byte[one.size]),
        OtherExchanges::describe);
  }

  private String restClient(Exchange one) {
    var factory = factories.computeIfAbsent(one.limit(), limit -> {
      var http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1);
      var created = new JdkClientHttpRequestFactory(http.followRedirects(HttpClient.Redirect.NORMAL).build());
      created.setReadTimeout(limit);
      return created;
    });
    Thread caller = Thread.currentThread();
    return (one.isDirect() ? RestClient.builder() : context.getBean("restBuilder", RestClient.Builder.class))
        .clone()
        .requestFactory((url, method) -> {
          // The interceptors of Apache HttpClient and OkHttp run on this thread too.
          var request = factory.createRequest(url, method);
          request.getHeaders().add("X-Context", threadContext());
          return request;
        })
        .build()
        .mutate()
        // It follows the load balancer, and supplies the body, so every attempt needs it.
        .requestInterceptor((request, body, next) -> {
          request.getHeaders().add("X-Own", Thread.currentThread() == caller ? "1" : "other thread");
          return next.execute(request, new byte[one.size]);
        })
        .build()
        .method(one.httpMethod())
        .uri(one.url)
        .exchange((request, response) -> describe(response));
  }

  private String webClient(Exchange one) {
    var builder =
        one.isDirect() ? WebClient.builder() : context.getBean("webBuilder", WebClient.Builder.class).clone();
    if (one.mode.equals("secure")) {
      var http = context.getBean(ServiceTls.class).secure(reactor.netty.http.client.HttpClient.create());
      builder.clientConnector(new ReactorClientHttpConnector(http));
    }
    builder.filter((sent, next) -> next.exchange(ClientRequest.from(sent).header("X-Context", threadContext()).build()));
    builder.codecs(codecs -> codecs.defaultCodecs().maxInMemorySize(-1));
    var request = builder.build().method(one.httpMethod()).uri(one.url).header("X-Own", "1");
    if (one.mode.equals("streamed")) {
      request.body(Flux.just(new byte[1], new byte[one.size - 1]), byte[].class);
    } else if (one.mode.equals("multipart")) {
      var parts = new MultipartBodyBuilder();
      parts.asyncPart("file", Flux.just(new byte[one.size]), byte[].class);
      request.bodyValue(parts.build());
    } else if (one.size > 0) {
      request.bodyValue(new byte[one.size]);
    }
    return request
        .exchangeToMono(response ->
            response.bodyToMono(String.class).defaultIfEmpty("").map(body -> response.statusCode().value() + " " + body))
        .retry(one.mode.equals("retried") ? 2 : 0)
        .timeout(one.limit())
        .block();
  }

  private String feign(Exchange one) throws IOException {
    long limitMs = one.limit().toMillis();
    Any any =
        Feign.builder()
            .client(one.isDirect() ? new Client.Default(null, null) : context.getBean(Client.class))
            .retryer(one.mode.equals("retried") ? new Retryer.Default(1, 1, 3) : Retryer.NEVER_RETRY)
            .options(new Request.Options(limitMs, TimeUnit.MILLISECONDS, limitMs, TimeUnit.MILLISECONDS, true))
            .requestInterceptor(request -> {
              request.method(Request.HttpMethod.valueOf(one.method)).removeHeader("X-Own").header("X-Own", "1");
              request.body(one.size > 0 ? new byte[one.size] : null, null);
            })
            .target(Any.class, one.url.toString().split("\\?")[0]);
    try (Response response = any.send()) {
      InputStream body = response.body() == null ? InputStream.nullInputStream() : response.body().asInputStream();
      return response.status() + " " + new String(body.readAllBytes());
    }
  }

  private static String threadContext() {
    return MDC.get("path") + " " + INHERITED.get() + " " + (RequestContextHolder.getRequestAttributes() != null);
  }

  private static String describe(ClientHttpResponse response) throws IOException {
    return response.getStatusCode().value() + " " + new String(response.getBody().readAllBytes());
  }
}
