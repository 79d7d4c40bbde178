package local.rollcall.spring;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.util.ReflectionUtils;

/** Wraps the load balancing bean of each client type. Their libraries are all optional. */
record ClientPostProcessor(RetrySettings settings) implements BeanPostProcessor {
  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof ScopedObject) {
      // Its target is processed too, once its scope is active.
      return bean;
    }
    for (Class<?> type = bean.getClass(); type != null; type = type.getSuperclass()) {
      Object wrapped = type.getName().startsWith("org.springframework.") ? wrap(bean, type) : null;
      if (wrapped != null) {
        return wrapped;
      }
    }
    return bean;
  }

  private Object wrap(Object bean, Class<?> type) {
    return switch (type.getName().substring(type.getPackageName().length() + 1)) {
      case "LoadBalancerInterceptor", "RetryLoadBalancerInterceptor" ->
          RestAdapter.wrap(bean, settings);
      case "ReactorLoadBalancerExchangeFilterFunction",
          "RetryableLoadBalancerExchangeFilterFunction" ->
          WebClientAdapter.wrap(bean, settings);
      case "FeignBlockingLoadBalancerClient", "RetryableFeignBlockingLoadBalancerClient" ->
          FeignAdapter.wrap(bean, settings);
      case "ReactiveLoadBalancerClientFilter" -> GatewayAdapter.wrap(bean, settings);
      default -> null;
    };
  }

  /** Sends the methods of one interface to the adapter, including default ones such as andThen. */
  static <T> Object redirect(Object bean, Class<T> type, T adapter) {
    if (Modifier.isFinal(bean.getClass().getModifiers())) {
      return bean;
    }
    MethodInterceptor advice =
        call -> {
          Method called = call.getMethod();
          Method own =
              ReflectionUtils.findMethod(type, called.getName(), called.getParameterTypes());
          return own == null
              ? call.proceed()
              : AopUtils.invokeJoinpointUsingReflection(adapter, own, call.getArguments());
        };
    ProxyFactory factory = new ProxyFactory(bean);
    // Spring and applications inject these beans by their classes.
    factory.setProxyTargetClass(true);
    factory.addAdvice(advice);
    return factory.getProxy();
  }
}
