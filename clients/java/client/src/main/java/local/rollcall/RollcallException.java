package local.rollcall;

import io.grpc.Status.Code;
import java.util.Objects;
import java.util.Set;

/** A call to the registry has failed, or a service has no instance. */
public final class RollcallException extends RuntimeException {
  private static final long serialVersionUID = 1;
  private static final Set<Code> REJECTIONS =
      Set.of(
          Code.INVALID_ARGUMENT,
          Code.NOT_FOUND,
          Code.ALREADY_EXISTS,
          Code.FAILED_PRECONDITION,
          Code.OUT_OF_RANGE,
          Code.UNIMPLEMENTED,
          Code.UNAUTHENTICATED,
          Code.PERMISSION_DENIED);

  final Code code;

  RollcallException(Code code, String message) {
    super(message);
    this.code = code;
  }

  static RollcallException of(io.grpc.Status status) {
    String cause = status.getCause() == null ? "" : ": " + status.getCause();
    String hint = cause.contains("PKIX") ? " (the CA does not match the node's certificate)" : "";
    return new RollcallException(
        status.getCode(),
        Objects.toString(status.getDescription(), "the call has ended") + cause + hint);
  }

  static RollcallException interrupted() {
    Thread.currentThread().interrupt();
    return new RollcallException(Code.CANCELLED, "the thread was interrupted");
  }

  /** Returns the name of the gRPC status, such as PERMISSION_DENIED. */
  public String code() {
    return code.name();
  }

  /**
   * Returns whether an immediate retry is pointless. If false, the outcome of a write is unknown.
   */
  public boolean isRejection() {
    return REJECTIONS.contains(code);
  }

  boolean isOtherGeneration() {
    return code == Code.FAILED_PRECONDITION && getMessage().startsWith("generation:");
  }

  /** Returns whether another node, or a new TLS handshake, may give another result. */
  boolean dependsOnNode() {
    return code != Code.INVALID_ARGUMENT
        && code != Code.NOT_FOUND
        && code != Code.PERMISSION_DENIED
        && !isOtherGeneration();
  }
}
