package interop;

import java.util.Optional;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.cloud.client.serviceregistry.Registration;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

/**
 * Reads the optional Registration while the beans are created, as a cluster of caches does. That of
 * Spring Cloud Consul has no port yet at that time.
 */
@ConditionalOnMissingClass("org.springframework.cloud.consul.serviceregistry.ConsulRegistration")
@RestController
class OwnRegistration {
  private final Optional<Registration> registration;

  OwnRegistration(Optional<Registration> registration) {
    this.registration = registration;
    registration.ifPresent(own -> System.out.println("created with " + describe(own)));
  }

  @PostMapping("/registration")
  String registration() {
    return registration.map(own -> describe(own) + " " + own.getInstanceId()).orElse("none");
  }

  private static String describe(Registration own) {
    return own.getServiceId() + " " + own.getUri() + " " + own.getMetadata();
  }
}
