package local.rollcall.spring;

import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import org.springframework.cloud.loadbalancer.core.RoundRobinLoadBalancer;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.context.annotation.Bean;
import org.springframework.util.function.SingletonSupplier;

/**
 * Runs in the context of each called service. Weights replace round robin, which is Spring's
 * default. An application's own load balancer stays in use.
 */
final class LoadBalancerPostProcessor implements BeanPostProcessor {
  private final ObjectProvider<ServiceInstanceListSupplier> suppliers;

  LoadBalancerPostProcessor(ObjectProvider<ServiceInstanceListSupplier> suppliers) {
    this.suppliers = suppliers;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean.getClass() == RoundRobinLoadBalancer.class) {
      return new ReservingLoadBalancer(
          new WeightedLoadBalancer(SingletonSupplier.of(() -> suppliers.getObject())));
    }
    return bean instanceof ReactorServiceInstanceLoadBalancer own
        ? new ReservingLoadBalancer(own)
        : bean;
  }

  /** Spring Cloud adds this to each of those contexts. */
  static class Registrar {
    @Bean
    static LoadBalancerPostProcessor rollcallLoadBalancer(
        ObjectProvider<ServiceInstanceListSupplier> suppliers) {
      return new LoadBalancerPostProcessor(suppliers);
    }
  }
}
