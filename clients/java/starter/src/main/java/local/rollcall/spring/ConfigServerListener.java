package local.rollcall.spring;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import org.springframework.boot.context.event.ApplicationStartedEvent;
import org.springframework.boot.context.event.ApplicationStartingEvent;
import org.springframework.boot.context.event.SpringApplicationEvent;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Offers the registry to Spring Cloud Config's client, which runs before any bean exists. */
final class ConfigServerListener implements ApplicationListener<SpringApplicationEvent> {
  private static final String LOOKUP =
      "org.springframework.cloud.config.client.ConfigServerInstanceProvider$Function";

  private volatile ApplicationContext context;

  @Override
  public void onApplicationEvent(SpringApplicationEvent event) {
    if (event instanceof ApplicationStartedEvent started) {
      context = started.getApplicationContext();
    } else if (event instanceof ApplicationStartingEvent
        && ClassUtils.isPresent(LOOKUP, getClass().getClassLoader())) {
      try {
        register(event);
      } catch (ReflectiveOperationException e) {
        throw new IllegalStateException("this release of Spring Boot is not supported", e);
      }
    }
  }

  /** Uses reflection, because Boot 4.0 has moved the bootstrap registry to another package. */
  private void register(SpringApplicationEvent event) throws ReflectiveOperationException {
    var getter = ApplicationStartingEvent.class.getMethod("getBootstrapContext");
    Class<?> registry = getter.getReturnType();
    String name = registry.getPackageName() + ".BootstrapRegistry$InstanceSupplier";
    Class<?> supplier = Class.forName(name, true, registry.getClassLoader());
    Object target = getter.invoke(event);
    Class<?> type = Class.forName(LOOKUP);
    var lookup = new ConfigServerLookup(() -> context);
    // Another starter has registered its lookup before this event.
    Object earlier =
        registry.getMethod("getRegisteredInstanceSupplier", Class.class).invoke(target, type);
    InvocationHandler combining =
        (proxy, method, arguments) -> {
          Object result = ReflectionUtils.invokeMethod(method, earlier, arguments);
          return type.isInstance(result) ? lookup.before(result) : result;
        };
    Object own =
        earlier == null
            ? supplier.getMethod("of", Object.class).invoke(null, lookup)
            : Proxy.newProxyInstance(
                supplier.getClassLoader(), new Class<?>[] {supplier}, combining);
    if (earlier == null || ClassUtils.isPresent(OtherProperties.EUREKA_STARTER, null)) {
      registry.getMethod("register", Class.class, supplier).invoke(target, type, own);
    }
  }
}
