package interop;

import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import local.rollcall.Rollcall;
import org.springframework.beans.BeanUtils;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.http.HttpMethod;
import org.springframework.http.client.BufferingClientHttpRequestFactory;
import org.springframework.http.client.ClientHttpRequestFactory;
import org.springframework.util.ClassUtils;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestClientException;
import org.springframework.web.client.RestTemplate;

/** Sends a request with any of Spring's request factories; see request-factories.ts. */
@RestController
class RequestFactories {
  private static final ThreadLocal<String> TENANT = new ThreadLocal<>();

  private final Map<String, ClientHttpRequestFactory> factories = new HashMap<>();
  private final ApplicationContext context;

  RequestFactories(ApplicationContext context) {
    this.context = context;
    for (String name : Set.of("Simple", "Jdk", "HttpComponents", "Jetty", "Reactor")) {
      String type = "org.springframework.http.client." + name + "ClientHttpRequestFactory";
      Object factory = BeanUtils.instantiateClass(ClassUtils.resolveClassName(type, null));
      factories.put(name, (ClientHttpRequestFactory) factory);
    }
    factories.put("Buffering", new BufferingClientHttpRequestFactory(factories.get("Simple")));
  }

  /** The query of a URL names its factory. */
  private ClientHttpRequestFactory byQuery() {
    return (url, method) -> {
      var request = factories.get(url.getQuery()).createRequest(url, method);
      request.getHeaders().add("X-Tenant", String.valueOf(TENANT.get()));
      return request;
    };
  }

  @Bean
  @LoadBalanced
  RestTemplate factoryTemplate() {
    return new RestTemplate(byQuery());
  }

  @PostMapping("/factories")
  String names() {
    return String.join(",", factories.keySet());
  }

  /** The call policy's timeout, as this caller knows it, rounded up to seconds. */
  @PostMapping("/timeout")
  long timeoutSeconds() {
    var call = context.getBean(Rollcall.class).watch("pay").call();
    return call.remaining().map(left -> left.plusMillis(999).toSeconds()).orElse(0L);
  }

  @PostMapping("/factory")
  String send(String type, String method, URI url) {
    TENANT.set("acme");
    try {
      return type.equals("RestTemplate")
          ? restTemplate(HttpMethod.valueOf(method), url)
          : restClient(HttpMethod.valueOf(method), url);
    } catch (RestClientException e) {
      return e.getCause() + (Thread.interrupted() ? ", and the thread is interrupted" : "");
    } finally {
      TENANT.remove();
    }
  }

  private String restTemplate(HttpMethod method, URI url) {
    var template =
        url.getPort() > 0
            ? factoryTemplate()
            : context.getBean("factoryTemplate", RestTemplate.class);
    return template.exchange(url, method, null, String.class).getBody();
  }

  private String restClient(HttpMethod method, URI url) {
    var builder =
        url.getPort() > 0
            ? RestClient.builder()
            : context.getBean("restBuilder", RestClient.Builder.class).clone();
    var client = builder.requestFactory(byQuery()).build();
    return client.method(method).uri(url).retrieve().body(String.class);
  }
}
