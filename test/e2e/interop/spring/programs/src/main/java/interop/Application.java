package interop;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** A provider and a caller, with no code that is specific to a registry. */
@SpringBootApplication(proxyBeanMethods = false)
@RestController
public class Application {
  /** Sends a POST to a path of the service pay. */
  interface Caller {
    String post(String path);
  }

  private final ApplicationContext context;
  private final CompletableFuture<String> released = new CompletableFuture<>();

  Application(ApplicationContext context) {
    this.context = context;
  }

  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }

  @Bean
  @LoadBalanced
  RestTemplate template() {
    return new RestTemplate();
  }

  @Bean
  @LoadBalanced
  RestClient.Builder restBuilder() {
    return RestClient.builder();
  }

  @Bean("RestTemplate")
  Caller restTemplate(RestTemplate template) {
    return path -> template.postForObject("http://pay/" + path, "x", String.class);
  }

  @Bean("RestClient")
  Caller restClient(@LoadBalanced RestClient.Builder builder) {
    RestClient client = builder.build();
    return path -> client.post().uri("http://pay/" + path).body("x").retrieve().body(String.class);
  }

  @PostMapping("/call/{caller}/{path}")
  String call(@PathVariable String caller, @PathVariable String path) {
    return context.getBean(caller, Caller.class).post(path);
  }

  @PostMapping("/work-{ms}")
  String work(@PathVariable long ms) throws InterruptedException {
    Thread.sleep(ms);
    return context.getEnvironment().getProperty("local.server.port");
  }

  @PostMapping("/hold")
  String hold() {
    System.out.println("holding a request");
    return released.join();
  }

  @GetMapping("/release")
  boolean release() {
    return released.complete("released");
  }

  @PostMapping("/readiness/{state}")
  void readiness(@PathVariable ReadinessState state) {
    AvailabilityChangeEvent.publish(context, state);
  }

  @PostMapping("/ports")
  Mono<List<Integer>> ports() {
    return Mono.fromCallable(
            () ->
                context.getBean(DiscoveryClient.class).getInstances("pay").stream()
                    .map(ServiceInstance::getPort)
                    .sorted()
                    .toList())
        .subscribeOn(Schedulers.boundedElastic());
  }
}
