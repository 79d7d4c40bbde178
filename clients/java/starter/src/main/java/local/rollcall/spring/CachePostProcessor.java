package local.rollcall.spring;

import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.cache.support.NoOpCacheManager;
import org.springframework.cloud.loadbalancer.cache.LoadBalancerCacheManager;

/**
 * Disables the load balancer's cache, which would offer a drained instance for 35 s. Replacing the
 * cache instead of the supplier also covers zone preference and an application's own suppliers.
 */
final class CachePostProcessor implements BeanPostProcessor {
  private static final class NoCache extends NoOpCacheManager implements LoadBalancerCacheManager {}

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    return bean instanceof LoadBalancerCacheManager ? new NoCache() : bean;
  }
}
