package local.rollcall.spring;

import java.util.List;
import java.util.Map;
import java.util.function.Function;
import local.rollcall.Call;
import local.rollcall.Service;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/** The rollcall.services.* properties, which apply to calls to one service. */
@ConfigurationProperties("rollcall")
record CallerProperties(@DefaultValue Map<String, ServiceProperties> services) {
  record ServiceProperties(
      @DefaultValue("true") boolean callPolicy, @DefaultValue("true") boolean resilience) {}

  /** Returns the function that starts a call to the named service. */
  Function<Service, Call> callsTo(String name) {
    List<ServiceProperties> own =
        services.entrySet().stream()
            .filter(entry -> relaxed(entry.getKey()).equals(relaxed(name)))
            .map(Map.Entry::getValue)
            .toList();
    Function<Service, Call> start =
        own.stream().allMatch(one -> one.callPolicy) ? Service::call : Service::callWithoutPolicy;
    return own.stream().allMatch(one -> one.resilience)
        ? start
        : start.andThen(Call::withoutResilience);
  }

  /** The name of an environment variable has no hyphens. */
  private static String relaxed(String name) {
    return RollcallDiscoveryClient.toLabel(name).replace("-", "");
  }
}
