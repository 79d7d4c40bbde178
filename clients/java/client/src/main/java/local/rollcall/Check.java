package local.rollcall;

import java.time.Duration;
import rollcall.client.Wire;

/** A health check that the registry runs, by default on the instance's port. */
public final class Check {
  final Wire.HealthCheck.Builder record = Wire.HealthCheck.newBuilder();

  private Check() {}

  /** Requests a path, such as /healthz. */
  public static Check http(String path) {
    Check check = new Check();
    check.record.setHttp(Wire.HttpCheck.newBuilder().setPath(path));
    return check;
  }

  /** Opens a connection. */
  public static Check tcp() {
    Check check = new Check();
    check.record.setTcp(Wire.TcpCheck.getDefaultInstance());
    return check;
  }

  /** Calls grpc.health.v1 for a service, or for the whole server if the name is empty. */
  public static Check grpc(String service) {
    Check check = new Check();
    check.record.setGrpc(Wire.GrpcCheck.newBuilder().setService(service));
    return check;
  }

  /** Checks another port. */
  public Check port(int port) {
    if (record.hasHttp()) {
      record.setHttp(record.getHttp().toBuilder().setPort(port));
    } else if (record.hasGrpc()) {
      record.setGrpc(record.getGrpc().toBuilder().setPort(port));
    } else {
      record.setTcp(record.getTcp().toBuilder().setPort(port));
    }
    return this;
  }

  /** Makes an HTTP or gRPC check use TLS, without verifying the certificate. */
  public Check tls() {
    if (record.hasGrpc()) {
      record.setGrpc(record.getGrpc().toBuilder().setTls(true));
    } else {
      record.setHttp(requireHttp("tls").setTls(true));
    }
    return this;
  }

  /** Adds a header, which may be Host, to an HTTP check. */
  public Check header(String name, String value) {
    Wire.HttpCheck.Builder http = requireHttp("header");
    record.setHttp(
        name.equalsIgnoreCase("host") ? http.setHost(value) : http.putHeaders(name, value));
    return this;
  }

  /** Sets the time between probes, and the timeout of each. */
  public Check timing(Duration interval, Duration timeout) {
    record.setIntervalMs(Definition.millis(interval)).setTimeoutMs(Definition.millis(timeout));
    return this;
  }

  /** Sets how many results in a row change the status. */
  public Check thresholds(int failures, int successes) {
    record.setFailuresToUnhealthy(failures).setSuccessesToHealthy(successes);
    return this;
  }

  private Wire.HttpCheck.Builder requireHttp(String option) {
    if (!record.hasHttp()) {
      throw new IllegalArgumentException(
          option + ": not an option of a " + record.getKindCase() + " check: use Check.http");
    }
    return record.getHttp().toBuilder();
  }
}
