package local.rollcall.spring;

import java.util.List;
import java.util.Map;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;

/** Fails the startup if another discovery starter is active, before it can register anything. */
record StarterConflictCheck(boolean allowsEureka) implements BeanFactoryPostProcessor {
  private static final String EUREKA = "org.springframework.cloud.netflix.eureka.";
  private static final Map<String, String> STARTERS =
      Map.of(
          "org.springframework.cloud.consul.", "spring-cloud-starter-consul-discovery",
          "org.springframework.cloud.zookeeper.", "spring-cloud-starter-zookeeper-discovery",
          "org.springframework.cloud.kubernetes.", "spring-cloud-starter-kubernetes",
          "com.alibaba.cloud.nacos.", "spring-cloud-starter-alibaba-nacos-discovery");

  @Override
  public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
    for (Class<?> type : List.of(DiscoveryClient.class, ReactiveDiscoveryClient.class)) {
      for (String name : beans.getBeanNamesForType(type, true, false)) {
        if (beans.containsBeanDefinition(name)) {
          check(String.valueOf(beans.getBeanDefinition(name).getFactoryBeanName()));
        }
      }
    }
  }

  private void check(String configurationClass) {
    if (configurationClass.startsWith(EUREKA) && !allowsEureka) {
      throw new IllegalStateException(
          "spring-cloud-starter-netflix-eureka-client also provides service discovery: remove it,"
              + " or set rollcall.enabled=false, or set rollcall.eureka.enabled=true to use both");
    }
    STARTERS.forEach((prefix, starter) -> {
      if (configurationClass.startsWith(prefix)) {
        throw new IllegalStateException(
            starter + " also provides service discovery: remove it, or set rollcall.enabled=false");
      }
    });
  }
}
