package local.rollcall.spring;

import com.netflix.appinfo.EurekaInstanceConfig;
import com.netflix.discovery.EurekaClient;
import java.util.function.Function;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.cloud.netflix.eureka.EurekaDiscoveryClient;
import org.springframework.cloud.netflix.eureka.reactive.EurekaReactiveDiscoveryClient;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.util.function.SingletonSupplier;

/** Runs beside Eureka's starter, which keeps its own registration. See docs/design/clients.md. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(name = OtherProperties.EUREKA_STARTER)
@ConditionalOnProperty(name = EurekaProperties.ENABLED, havingValue = "true")
@EnableConfigurationProperties(EurekaProperties.class)
class EurekaConfiguration {
  @Bean
  @ConditionalOnProperty(name = "eureka.client.enabled", matchIfMissing = true)
  OtherRegistry rollcallEurekaRegistry(EurekaClient eureka) {
    return new EurekaRegistry(eureka);
  }

  @Bean
  @ConditionalOnProperty(name = "eureka.client.enabled", matchIfMissing = true)
  EurekaShutdown rollcallEurekaShutdown(
      EurekaClient eureka, EurekaProperties properties, ApplicationContext context) {
    return new EurekaShutdown(eureka, properties.shutdownDelay(), context);
  }

  @Bean
  static BeanPostProcessor rollcallEurekaPostProcessor(
      ObjectProvider<RollcallDiscoveryClient> discovery) {
    var merged = SingletonSupplier.of(() -> discovery.getObject());
    return new BeanPostProcessor() {
      @Override
      public Object postProcessAfterInitialization(Object bean, String name) {
        return switch (bean) {
          case EurekaInstanceConfig own -> {
            own.getMetadataMap().put(EurekaProperties.PROCESS_KEY, EurekaProperties.PROCESS);
            yield bean;
          }
          case EurekaDiscoveryClient _ ->
              withInstances(bean, id -> merged.obtain().getInstances(id));
          case EurekaReactiveDiscoveryClient _ ->
              withInstances(
                  bean,
                  id -> new RollcallReactiveDiscoveryClient(merged.obtain()).getInstances(id));
          default -> bean;
        };
      }
    };
  }

  /** Spring takes the first list that is not empty, so Eureka's client must return the union. */
  private static Object withInstances(Object client, Function<String, Object> lookup) {
    MethodInterceptor advice =
        call ->
            call.getMethod().getName().equals("getInstances")
                ? lookup.apply((String) call.getArguments()[0])
                : call.proceed();
    ProxyFactory factory = new ProxyFactory(client);
    factory.setProxyTargetClass(true);
    factory.addAdvice(advice);
    return factory.getProxy();
  }
}
