package local.rollcall;

import com.google.common.hash.Hashing;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import rollcall.client.Wire;

/** The cluster's identity, and the addresses that its members advertise. */
record Members(String cluster, long index, List<String> addresses) {
  static final Members UNKNOWN = new Members("", 0, List.of());

  static List<String> addressesOf(Wire.StatusResponse status) {
    return status.getMembersList().stream()
        .map(Wire.Member::getClientAddress)
        .filter(Config::isAddress)
        .toList();
  }

  /** Only a configured endpoint may introduce another cluster, as after a restore. */
  Members update(Wire.StatusResponse status, boolean isConfigured) {
    boolean isNewer =
        isOwn(status)
            ? status.getMembershipIndex() >= index
            : isConfigured && !status.getClusterUuid().isEmpty();
    if (!isNewer) {
      return this;
    }
    List<String> next =
        new ArrayList<>(
            status.getWithheldList().contains("members") ? addresses : addressesOf(status));
    Collections.shuffle(next);
    return new Members(status.getClusterUuid(), status.getMembershipIndex(), next);
  }

  /** A node reports either the cluster's UUID or its digest. */
  boolean isOwn(Wire.StatusResponse status) {
    String other = status.getClusterUuid();
    return !cluster.isEmpty()
        && (cluster.equals(other)
            || digest(cluster).equals(other)
            || cluster.equals(digest(other)));
  }

  private static String digest(String uuid) {
    return Hashing.sha256()
        .hashString("rollcall cluster " + uuid, StandardCharsets.UTF_8)
        .toString()
        .substring(0, 32);
  }
}
