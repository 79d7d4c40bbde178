package local.rollcall.spring;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.cloud.client.loadbalancer.BlockingLoadBalancerInterceptor;
import org.springframework.cloud.client.loadbalancer.DeferringLoadBalancerInterceptor;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestInitializer;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;

/**
 * Interceptors that run again in each attempt, and always on the caller's thread. The call policy's
 * timeout applies after the last one.
 */
record InterceptorChain(List<ClientHttpRequestInterceptor> rest, ClientHttpRequestExecution network)
    implements ClientHttpRequestExecution {
  private static final String ENDS_WITH_BALANCER = InterceptorChain.class.getName();

  static InterceptorChain end(ClientHttpRequestExecution execution) {
    return execution instanceof InterceptorChain chain
        ? chain
        : new InterceptorChain(List.of(), execution);
  }

  static boolean endsWithBalancer(HttpRequest request) {
    return request.getAttributes().containsKey(ENDS_WITH_BALANCER);
  }

  @Override
  public ClientHttpResponse execute(HttpRequest request, byte[] body) throws IOException {
    if (!rest.isEmpty()) {
      var next = new InterceptorChain(rest.subList(1, rest.size()), network);
      return rest.getFirst().intercept(request, body, next);
    }
    Optional<Duration> timeout = CallScope.current().flatMap(CallScope::remaining);
    return timeout.isPresent()
        ? BlockingExchange.sendWithin(timeout.get(), network, request, body)
        : BlockingExchange.send(network, request, body);
  }

  /** Finds the end of the interceptors of load-balanced clients. */
  @SuppressWarnings("removal") // Applications still use RestTemplate.
  static final class Installer implements BeanPostProcessor {
    private static final ClientHttpRequestInitializer OBSERVER = BlockingExchange::observe;

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
      if (bean instanceof ScopedObject) {
        // Its target is processed too, once its scope is active.
        return bean;
      }
      if (bean instanceof RestTemplate template) {
        template.getClientHttpRequestInitializers().add(request -> mark(template, request));
      } else if (bean instanceof RestClient.Builder builder
          && interceptorsOf(builder).stream().anyMatch(Installer::isBalancer)) {
        return chaining(builder);
      }
      return bean;
    }

    private static void mark(RestTemplate template, ClientHttpRequest request) {
      List<ClientHttpRequestInterceptor> all = template.getInterceptors();
      if (!all.isEmpty() && isBalancer(all.getLast())) {
        request.getAttributes().put(ENDS_WITH_BALANCER, true);
        BlockingExchange.observe(request);
      }
    }

    private static boolean isBalancer(ClientHttpRequestInterceptor interceptor) {
      return interceptor instanceof BlockingLoadBalancerInterceptor
          || interceptor instanceof DeferringLoadBalancerInterceptor;
    }

    /** Reads a copy, because even an empty list makes a client buffer its request bodies. */
    private static List<ClientHttpRequestInterceptor> interceptorsOf(RestClient.Builder builder) {
      List<ClientHttpRequestInterceptor> all = new ArrayList<>();
      RestClient.Builder copy = builder.clone();
      // An application's test may have replaced the bean with a mock.
      if (copy != null) {
        copy.requestInterceptors(all::addAll);
      }
      return all;
    }

    /** Applications add interceptors to the injected builder, so only build knows them all. */
    private static Object chaining(RestClient.Builder builder) {
      return proxy(
          builder,
          call ->
              switch (call.getMethod().getName()) {
                case "build" -> build(builder);
                case "clone" -> chaining(builder.clone());
                default -> call.proceed();
              });
    }

    private static Object build(RestClient.Builder builder) {
      List<ClientHttpRequestInterceptor> all = interceptorsOf(builder);
      ClientHttpRequestInterceptor chain =
          (request, body, network) -> new InterceptorChain(all, network).execute(request, body);
      return proxy(
          builder
              .clone()
              .requestInterceptors(List::clear)
              .requestInterceptor(chain)
              .requestInitializers(list -> list.remove(OBSERVER))
              .requestInitializer(OBSERVER)
              .build(),
          call ->
              call.getMethod().getName().equals("mutate")
                  ? chaining(
                      ((RestClient.Builder) call.proceed())
                          .requestInterceptors(List::clear)
                          .requestInterceptors(list -> list.addAll(all)))
                  : call.proceed());
    }

    private static Object proxy(Object target, MethodInterceptor advice) {
      ProxyFactory factory = new ProxyFactory(target);
      factory.addAdvice(advice);
      return factory.getProxy(InterceptorChain.class.getClassLoader());
    }
  }
}
