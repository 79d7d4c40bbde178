package local.rollcall.spring;

import java.util.List;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import reactor.core.publisher.Flux;

/**
 * Shadows a monitor's discovery clients in the context of each called service, so that no list
 * supplier or load balancer sees an unhealthy instance.
 */
@ConditionalOnProperty("rollcall.include-unhealthy")
class UsableInstances {
  @Bean
  @Primary
  @ConditionalOnBean(DiscoveryClient.class)
  DiscoveryClient rollcallUsableInstances(ApplicationContext context) {
    return new Blocking(context.getParent().getBean(DiscoveryClient.class));
  }

  @Bean
  @Primary
  @ConditionalOnBean(ReactiveDiscoveryClient.class)
  ReactiveDiscoveryClient rollcallReactiveUsableInstances(ApplicationContext context) {
    return new Reactive(context.getParent().getBean(ReactiveDiscoveryClient.class));
  }

  private static boolean isUsable(ServiceInstance one) {
    return !(one instanceof RollcallServiceInstance.Unlisted);
  }

  private record Blocking(DiscoveryClient all) implements DiscoveryClient {
    @Override
    public String description() {
      return all.description();
    }

    @Override
    public List<ServiceInstance> getInstances(String serviceId) {
      return all.getInstances(serviceId).stream().filter(UsableInstances::isUsable).toList();
    }

    @Override
    public List<String> getServices() {
      return all.getServices();
    }
  }

  private record Reactive(ReactiveDiscoveryClient all) implements ReactiveDiscoveryClient {
    @Override
    public String description() {
      return all.description();
    }

    @Override
    public Flux<ServiceInstance> getInstances(String serviceId) {
      return all.getInstances(serviceId).filter(UsableInstances::isUsable);
    }

    @Override
    public Flux<String> getServices() {
      return all.getServices();
    }
  }
}
