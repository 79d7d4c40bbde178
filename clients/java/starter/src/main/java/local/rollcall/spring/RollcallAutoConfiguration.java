package local.rollcall.spring;

import local.rollcall.Rollcall;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.availability.ApplicationAvailabilityAutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.availability.ApplicationAvailability;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.cloud.client.CommonsClientAutoConfiguration;
import org.springframework.cloud.client.ConditionalOnDiscoveryEnabled;
import org.springframework.cloud.client.ReactiveCommonsClientAutoConfiguration;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.loadbalancer.annotation.LoadBalancerClients;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.Environment;

/** Connects the registration, discovery and load balancing of Spring Cloud to Rollcall. */
@AutoConfiguration(
    // An application with both starters keeps Eureka's Registration bean as its only one.
    afterName = OtherProperties.EUREKA_STARTER,
    before = {
      ApplicationAvailabilityAutoConfiguration.class,
      CommonsClientAutoConfiguration.class,
      ReactiveCommonsClientAutoConfiguration.class
    })
@ConditionalOnDiscoveryEnabled
@ConditionalOnProperty(name = "rollcall.enabled", matchIfMissing = true)
@EnableConfigurationProperties({RollcallProperties.class, CallerProperties.class})
@Import(EurekaConfiguration.class)
@LoadBalancerClients(
    defaultConfiguration = {LoadBalancerPostProcessor.Registrar.class, UsableInstances.class})
public class RollcallAutoConfiguration {
  private static final String WEB_CLIENT =
      "org.springframework.web.reactive.function.client.WebClient";

  @Bean
  static StarterConflictCheck rollcallStarterConflictCheck(Environment environment) {
    OtherProperties.warn(environment);
    return new StarterConflictCheck(EurekaProperties.isEnabled(environment));
  }

  @Bean
  static CachePostProcessor rollcallCachePostProcessor() {
    return new CachePostProcessor();
  }

  @Bean
  static ClientPostProcessor rollcallClientPostProcessor(Environment environment) {
    return new ClientPostProcessor(new RetrySettings(environment));
  }

  @Bean
  @ConditionalOnClass(name = "org.springframework.web.client.RestClient")
  static BeanPostProcessor rollcallInterceptorChain() {
    return new InterceptorChain.Installer();
  }

  @Bean
  @ConditionalOnMissingBean
  Rollcall rollcall(RollcallProperties properties) {
    return new Rollcall(properties.toConfig());
  }

  @Bean
  RollcallDiscoveryClient rollcallDiscoveryClient(
      Rollcall client,
      ApplicationEventPublisher events,
      RollcallProperties properties,
      ObjectProvider<OtherRegistry> other) {
    return new RollcallDiscoveryClient(
        client, events, properties.includeUnhealthy(), other.getIfAvailable());
  }

  @Bean
  @ConditionalOnClass(name = WEB_CLIENT)
  @ConditionalOnProperty(name = "spring.cloud.discovery.reactive.enabled", matchIfMissing = true)
  RollcallReactiveDiscoveryClient rollcallReactiveDiscoveryClient(RollcallDiscoveryClient client) {
    return new RollcallReactiveDiscoveryClient(client);
  }

  @Bean
  RequestTracker rollcallRequestTracker() {
    return new RequestTracker();
  }

  @Bean
  @ConditionalOnProperty(
      name = {"rollcall.register", "spring.cloud.service-registry.auto-registration.enabled"},
      matchIfMissing = true)
  RegistrationLifecycle rollcallRegistration(
      Rollcall client, RollcallProperties properties, ApplicationContext context) {
    return new RegistrationLifecycle(client, properties, context);
  }

  @Bean
  @ConditionalOnBean(RegistrationLifecycle.class)
  @ConditionalOnMissingBean(ServiceInstance.class)
  RollcallRegistration rollcallOwnInstance(
      Rollcall client,
      RollcallProperties properties,
      Environment environment,
      RegistrationLifecycle lifecycle) {
    return new RollcallRegistration(client, properties, environment, lifecycle);
  }

  @Bean
  @ConditionalOnBean(RegistrationLifecycle.class)
  @ConditionalOnMissingBean(ApplicationAvailability.class)
  ReadinessGate applicationAvailability() {
    return new ReadinessGate();
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
  static class ReactiveServer {
    @Bean
    ReadinessGate.CheckFilter rollcallCheckFilter() {
      return new ReadinessGate.CheckFilter();
    }
  }
}
