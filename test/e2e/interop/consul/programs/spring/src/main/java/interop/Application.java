// An application that registers itself in Consul and exposes what its DiscoveryClient finds.
package interop;

import java.util.List;
import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.event.HeartbeatEvent;
import org.springframework.context.event.EventListener;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

@SpringBootApplication
@RestController
public class Application {
  private final DiscoveryClient discovery;
  private volatile String catalogIndex = "0";

  Application(DiscoveryClient discovery) {
    this.discovery = discovery;
  }

  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }

  /** The catalog watch publishes the index of each response to its blocking query. */
  @EventListener
  void onCatalog(HeartbeatEvent event) {
    catalogIndex = String.valueOf(event.getValue());
  }

  @GetMapping("/catalog-index")
  String catalogIndex() {
    return catalogIndex;
  }

  @GetMapping("/services")
  List<String> services() {
    return discovery.getServices();
  }

  @GetMapping("/services/{name}")
  List<Map<String, Object>> instances(@PathVariable String name) {
    return discovery.getInstances(name).stream()
        .map(one -> Map.<String, Object>of(
            "id", one.getInstanceId(), "uri", one.getUri(), "metadata", one.getMetadata()))
        .toList();
  }
}
