package interop;

import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.web.client.RestTemplate;

/** Lets pay call shop, so that two services can depend on each other. */
@Configuration(proxyBeanMethods = false)
class ShopCaller {
  @Bean("Shop")
  Application.Caller shop(RestTemplate template) {
    return path -> template.postForObject("http://shop/" + path, "x", String.class);
  }
}
