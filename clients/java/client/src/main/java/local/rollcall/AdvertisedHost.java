package local.rollcall;

import com.google.common.net.HostAndPort;
import com.google.common.net.InetAddresses;
import io.grpc.Status.Code;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.Supplier;

/** Chooses the address at which other hosts reach this one. */
final class AdvertisedHost {
  private static final long PREDICTION_MS = 5000;

  private AdvertisedHost() {}

  /** Returns the given host, unless it is empty or a wildcard. The bound address may be null. */
  static String choose(Nodes nodes, String given, InetAddress bound) {
    return choose(nodes, given, bound, () -> members(nodes, Tasks.FOREVER_MS));
  }

  private static String choose(
      Nodes nodes, String given, InetAddress bound, Supplier<Collection<String>> members) {
    String host = given.replaceAll("^\\[|]$", "");
    boolean isWildcard =
        InetAddresses.isInetAddress(host) && InetAddresses.forString(host).isAnyLocalAddress();
    if (!host.isEmpty() && !isWildcard) {
      return host;
    }
    boolean isBound = bound != null && !bound.isAnyLocalAddress();
    if (isBound && !bound.isLoopbackAddress()) {
      return InetAddresses.toAddrString(bound);
    }
    // An endpoint on loopback may be one node of a larger cluster, so the members count too.
    List<String> addresses = new ArrayList<>(nodes.configured);
    addresses.addAll(members.get());
    for (String address : addresses) {
      InetAddress local = routeTo(HostAndPort.fromString(address));
      if (local == null || local.isLoopbackAddress() || local.isAnyLocalAddress()) {
        continue;
      }
      if (isBound) {
        throw new RollcallException(
            Code.INVALID_ARGUMENT,
            "the server listens on "
                + bound.getHostAddress()
                + ", where the registry at "
                + address
                + " cannot reach it: listen on 0.0.0.0, or set host");
      }
      return InetAddresses.toAddrString(local);
    }
    return isBound ? InetAddresses.toAddrString(bound) : "127.0.0.1";
  }

  /** Uses only the configured endpoints if the registry does not respond in time. */
  static String predict(Nodes nodes, String given, InetAddress bound) {
    return choose(
        nodes,
        given,
        bound,
        () -> {
          try {
            return members(nodes, PREDICTION_MS);
          } catch (RollcallException _) {
            return List.of();
          }
        });
  }

  /** Returns whether the host is this machine. Only the machine's own name is looked up. */
  static boolean isOwn(String host) {
    try {
      return InetAddresses.isInetAddress(host)
          ? isOwn(InetAddresses.forString(host))
          : host.equalsIgnoreCase("localhost")
              || host.equalsIgnoreCase(InetAddress.getLocalHost().getHostName());
    } catch (IOException _) {
      return false;
    }
  }

  static boolean isOwn(InetAddress address) {
    try {
      return address.isAnyLocalAddress()
          || address.isLoopbackAddress()
          || NetworkInterface.getByInetAddress(address) != null;
    } catch (IOException _) {
      return false;
    }
  }

  private static Collection<String> members(Nodes nodes, long timeoutMs) {
    return Members.addressesOf(nodes.call(Rpc.STATUS, timeoutMs));
  }

  /** Connecting a UDP socket selects a route, and sends nothing. Returns null without a route. */
  private static InetAddress routeTo(HostAndPort address) {
    try (DatagramSocket socket = new DatagramSocket()) {
      socket.connect(new InetSocketAddress(address.getHost(), address.getPort()));
      return socket.getLocalAddress();
    } catch (IOException _) {
      return null;
    }
  }
}
