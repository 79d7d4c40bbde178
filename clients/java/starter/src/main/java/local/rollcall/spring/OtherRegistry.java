package local.rollcall.spring;

import java.util.Collection;
import java.util.List;
import local.rollcall.Instance;
import org.springframework.cloud.client.ServiceInstance;

/** The registry that an application also uses during a migration. Its library is optional. */
interface OtherRegistry {
  /**
   * What it changes in Rollcall's list.
   *
   * @param added its instances that Rollcall does not know
   * @param departed Rollcall's instances that left it while Rollcall's list was outdated
   */
  record Difference(List<ServiceInstance> added, List<Instance> departed) {}

  /** Takes Rollcall's instances in every status. */
  Difference compare(String serviceId, Collection<Instance> registered, boolean isOutdated);

  /** Returns the name as its instances report it, from which a gateway derives a route's path. */
  String reportedName(String serviceId);
}
