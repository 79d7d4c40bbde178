package local.rollcall.spring;

import java.util.List;
import java.util.function.Supplier;
import local.rollcall.Rollcall;
import local.rollcall.RollcallException;
import org.apache.commons.logging.Log;
import org.springframework.boot.bootstrap.BootstrapRegistry.InstanceSupplier;
import org.springframework.boot.bootstrap.ConfigurableBootstrapContext;
import org.springframework.boot.context.properties.bind.AbstractBindHandler;
import org.springframework.boot.context.properties.bind.BindContext;
import org.springframework.boot.context.properties.bind.BindHandler;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.config.client.ConfigServerInstanceProvider;
import org.springframework.context.ApplicationContext;
import org.springframework.util.ClassUtils;

/** Finds the config servers. The context is null until the application has started. */
record ConfigServerLookup(Supplier<ApplicationContext> context)
    implements ConfigServerInstanceProvider.Function {
  @Override
  public List<ServiceInstance> apply(String serviceId) {
    ApplicationContext started = context.get();
    Rollcall client =
        started == null ? null : started.getBeanProvider(Rollcall.class).getIfUnique();
    return client == null ? List.of() : find(client, serviceId);
  }

  @Override
  public List<ServiceInstance> apply(
      String serviceId, Binder binder, BindHandler handler, Log log) {
    if (context.get() != null || binder == null) {
      return apply(serviceId);
    }
    for (String name : List.of("rollcall.enabled", "spring.cloud.discovery.enabled")) {
      if (!binder.bind(name, Bindable.of(Boolean.class), handler).orElse(true)) {
        return List.of();
      }
    }
    var properties =
        binder.bindOrCreate("rollcall", Bindable.of(RollcallProperties.class), new Early(handler));
    try (Rollcall client = new Rollcall(properties.toConfig())) {
      return find(client, serviceId);
    }
  }

  private static List<ServiceInstance> find(Rollcall client, String serviceId) {
    var service = client.watch(RollcallDiscoveryClient.toLabel(serviceId));
    return service.instances().stream()
        .<ServiceInstance>map(one -> new RollcallServiceInstance(serviceId, service, one))
        .toList();
  }

  /** Combines this with Eureka's lookup, and leaves that of any other starter in place. */
  void register(ConfigurableBootstrapContext registry) {
    var type = ConfigServerInstanceProvider.Function.class;
    var earlier = registry.getRegisteredInstanceSupplier(type);
    if (earlier == null) {
      registry.register(type, InstanceSupplier.of(this));
    } else if (ClassUtils.isPresent(OtherProperties.EUREKA_STARTER, null)) {
      InstanceSupplier<ConfigServerInstanceProvider.Function> both =
          bootstrap -> {
            var eureka = earlier.get(bootstrap);
            return eureka == null ? null : new WithEureka(this, eureka);
          };
      registry.register(type, both.withScope(earlier.getScope()));
    }
  }

  /** Uses the registry that is enabled. During a migration, it prefers Rollcall. */
  private record WithEureka(ConfigServerLookup own, ConfigServerInstanceProvider.Function eureka)
      implements ConfigServerInstanceProvider.Function {
    @Override
    public List<ServiceInstance> apply(String serviceId) {
      return lookUp(null, null, () -> own.apply(serviceId), () -> eureka.apply(serviceId));
    }

    @Override
    public List<ServiceInstance> apply(
        String serviceId, Binder binder, BindHandler handler, Log log) {
      return lookUp(
          binder,
          log,
          () -> own.apply(serviceId, binder, handler, log),
          () -> eureka.apply(serviceId, binder, handler, log));
    }

    private List<ServiceInstance> lookUp(
        Binder binder,
        Log log,
        Supplier<List<ServiceInstance>> inRollcall,
        Supplier<List<ServiceInstance>> inEureka) {
      ApplicationContext started = own.context.get();
      Binder current = started == null ? binder : Binder.get(started.getEnvironment());
      if (current != null && OtherProperties.isOff(current, OtherProperties.EUREKA_SWITCH)) {
        return inRollcall.get();
      }
      List<ServiceInstance> found = List.of();
      try {
        if (current != null && EurekaProperties.isEnabled(current)) {
          found = inRollcall.get();
        }
      } catch (RollcallException e) {
        if (log != null) {
          log.warn("looking for the config server in Eureka: " + e.getMessage());
        }
      }
      return found.isEmpty() ? inEureka.get() : found;
    }
  }

  /** Skips the instance's properties, which may refer to values that only the config server has. */
  private static final class Early extends AbstractBindHandler {
    Early(BindHandler parent) {
      super(parent == null ? BindHandler.DEFAULT : parent);
    }

    @Override
    public <T> Bindable<T> onStart(
        ConfigurationPropertyName name, Bindable<T> target, BindContext context) {
      boolean isNeeded = !name.toString().matches("rollcall\\.(instance\\..*|drain-timeout)");
      return isNeeded ? super.onStart(name, target, context) : null;
    }
  }
}
