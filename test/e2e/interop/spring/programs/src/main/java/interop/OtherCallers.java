package interop;

import java.util.concurrent.CompletableFuture;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.client.loadbalancer.reactive.LoadBalancedExchangeFilterFunction;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.reactive.function.client.WebClient;

/** The callers that need further dependencies. */
@EnableFeignClients
@RestController
class OtherCallers {
  @FeignClient("pay")
  interface Pay {
    @PostMapping("/{path}")
    String post(@PathVariable String path, @RequestBody String body);
  }

  private volatile CompletableFuture<String> latest;

  @Bean
  @LoadBalanced
  WebClient.Builder webBuilder() {
    return WebClient.builder();
  }

  @Bean("OpenFeign")
  Application.Caller feign(Pay pay) {
    return path -> pay.post(path, "x");
  }

  @Bean("WebClient")
  Application.Caller webClient(@LoadBalanced WebClient.Builder builder) {
    return callerOf(builder.build());
  }

  @Bean("WebClientFilter")
  Application.Caller webClientFilter(LoadBalancedExchangeFilterFunction filter) {
    return callerOf(WebClient.builder().filter(filter).build());
  }

  @PostMapping("/cancel")
  boolean cancel() {
    return latest.cancel(true);
  }

  private Application.Caller callerOf(WebClient client) {
    return path -> {
      var response =
          client
              .post()
              .uri("http://pay/" + path)
              .bodyValue("x")
              .retrieve()
              .bodyToMono(String.class)
              .toFuture();
      latest = response;
      return response.join();
    };
  }
}
