// Uses the Orbitz client, which rejects a response that lacks a field. Arguments: two nodes.
import com.orbitz.consul.Consul;
import com.orbitz.consul.cache.ServiceHealthCache;
import com.orbitz.consul.model.catalog.ImmutableCatalogDeregistration;
import com.orbitz.consul.model.catalog.ImmutableCatalogRegistration;
import com.orbitz.consul.option.QueryOptions;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;

public class Client {
  static void step(String name, Callable<Boolean> condition) throws Exception {
    for (int attempt = 0; !condition.call(); attempt++) {
      if (attempt == 600) throw new AssertionError(name);
      Thread.sleep(50);
    }
    System.out.println("ok " + name);
  }

  public static void main(String[] nodes) throws Exception {
    var writer = Consul.builder().withUrl("http://" + nodes[0]).build();
    var reader = Consul.builder().withUrl("http://" + nodes[1]).withReadTimeoutMillis(60_000).build();
    var agent = writer.agentClient();
    step("getAgent", () -> agent.getAgent().getConfig().getDatacenter().equals("dc1"));
    step("getMembers", () -> agent.getMembers().size() == 4);

    agent.register(8080, 600L, "orders", "orders-1", List.of("v1"), Map.of("zone", "a"));
    step("getService", () -> agent.getService("orders-1", QueryOptions.BLANK).getResponse().getPort() == 8080);
    step("getChecks", () -> agent.isRegistered("orders-1") && agent.getChecks().size() == 1);
    var cache = ServiceHealthCache.newCache(reader.healthClient(), "orders");
    cache.start();
    agent.pass("orders-1");
    step("health cache", () -> cache.getMap() != null && cache.getMap().size() == 1);
    agent.registerCheck("disk", "disk", 600L);
    step("node check", () -> cache.getMap().isEmpty());

    var catalog = writer.catalogClient();
    catalog.register(ImmutableCatalogRegistration.builder().node("db").address("127.0.0.9").build());
    step("getNode", () -> catalog.getNode("db").getResponse().getServices().isEmpty());
    step("catalog", () -> catalog.getService("orders").getResponse().size() == 1);
    agent.deregister("orders-1");
    for (var node : List.of("db", agent.getAgent().getConfig().getNodeName())) {
      catalog.deregister(ImmutableCatalogDeregistration.builder().node(node).build());
    }
    step("deregister", () -> catalog.getNodes().getResponse().size() == 3);
    System.exit(0);
  }
}
