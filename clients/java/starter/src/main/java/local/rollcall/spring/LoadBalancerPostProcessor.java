package local.rollcall.spring;

import java.util.function.Supplier;
import local.rollcall.Service;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import org.springframework.cloud.loadbalancer.core.RoundRobinLoadBalancer;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.util.function.SingletonSupplier;

/**
 * Runs in the context of each called service. Weights replace round robin, which is Spring's
 * default. An application's own load balancer stays in use.
 */
final class LoadBalancerPostProcessor implements BeanPostProcessor {
  private final ObjectProvider<ServiceInstanceListSupplier> suppliers;
  private final Supplier<Service> service;

  LoadBalancerPostProcessor(
      ObjectProvider<ServiceInstanceListSupplier> suppliers, Supplier<Service> service) {
    this.suppliers = suppliers;
    this.service = service;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean.getClass() == RoundRobinLoadBalancer.class) {
      return new ReservingLoadBalancer(
          new WeightedLoadBalancer(SingletonSupplier.of(() -> suppliers.getObject())), service);
    }
    return bean instanceof ReactorServiceInstanceLoadBalancer own
        ? new ReservingLoadBalancer(own, service)
        : bean;
  }

  /** Spring Cloud adds this to each of those contexts. */
  static class Registrar {
    @Bean
    static LoadBalancerPostProcessor rollcallLoadBalancer(
        ObjectProvider<ServiceInstanceListSupplier> suppliers,
        ObjectProvider<RollcallDiscoveryClient> discovery,
        Environment environment) {
      String name = LoadBalancerClientFactory.getName(environment);
      return new LoadBalancerPostProcessor(suppliers, () -> discovery.getObject().watched(name));
    }
  }
}
