package local.rollcall.spring;

import java.util.function.Supplier;
import java.util.function.UnaryOperator;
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
  private final UnaryOperator<ReactorServiceInstanceLoadBalancer> reserving;

  LoadBalancerPostProcessor(
      ObjectProvider<ServiceInstanceListSupplier> suppliers,
      UnaryOperator<ReactorServiceInstanceLoadBalancer> reserving) {
    this.suppliers = suppliers;
    this.reserving = reserving;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean.getClass() == RoundRobinLoadBalancer.class) {
      return reserving.apply(
          new WeightedLoadBalancer(SingletonSupplier.of(() -> suppliers.getObject())));
    }
    return bean instanceof ReactorServiceInstanceLoadBalancer own ? reserving.apply(own) : bean;
  }

  /** Spring Cloud adds this to each of those contexts. */
  static class Registrar {
    @Bean
    static LoadBalancerPostProcessor rollcallLoadBalancer(
        ObjectProvider<ServiceInstanceListSupplier> suppliers,
        ObjectProvider<RollcallDiscoveryClient> discovery,
        ObjectProvider<CallerProperties> properties,
        Environment environment) {
      String name = LoadBalancerClientFactory.getName(environment);
      Supplier<Service> service = () -> discovery.getObject().watched(name);
      return new LoadBalancerPostProcessor(
          suppliers,
          own ->
              new ReservingLoadBalancer(own, service, name, properties.getObject().callsTo(name)));
    }
  }
}
