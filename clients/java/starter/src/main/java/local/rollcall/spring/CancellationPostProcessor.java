package local.rollcall.spring;

import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.cloud.client.loadbalancer.reactive.ReactorLoadBalancerExchangeFilterFunction;
import org.springframework.cloud.client.loadbalancer.reactive.RetryableLoadBalancerExchangeFilterFunction;
import org.springframework.web.reactive.function.client.ExchangeFilterFunction;
import reactor.core.publisher.Mono;

/**
 * The load balancing filters of WebClient and Gateway report no completion for a cancelled request,
 * which would delay every later drain of its instance. This gives each request a scope.
 */
final class CancellationPostProcessor implements BeanPostProcessor {
  private static final String GATEWAY_FILTER =
      "org.springframework.cloud.gateway.filter.ReactiveLoadBalancerClientFilter";

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!(bean instanceof ReactorLoadBalancerExchangeFilterFunction
        || bean instanceof RetryableLoadBalancerExchangeFilterFunction
        || bean.getClass().getName().equals(GATEWAY_FILTER))) {
      return bean;
    }
    ProxyFactory factory = new ProxyFactory(bean);
    // Applications inject these filters by their classes.
    factory.setProxyTargetClass(true);
    factory.addAdvice((MethodInterceptor) CancellationPostProcessor::intercept);
    return factory.getProxy();
  }

  private static Object intercept(MethodInvocation call) throws Throwable {
    if (call.getMethod().getDeclaringClass() == ExchangeFilterFunction.class) {
      // On the target, andThen and apply would return a function that bypasses the proxy.
      var target = (ExchangeFilterFunction) call.getThis();
      ExchangeFilterFunction scoped =
          (request, next) -> CancellationScope.around(target.filter(request, next));
      return call.getMethod().invoke(scoped, call.getArguments());
    }
    Object result = call.proceed();
    return call.getMethod().getName().equals("filter")
        ? CancellationScope.around((Mono<?>) result)
        : result;
  }
}
