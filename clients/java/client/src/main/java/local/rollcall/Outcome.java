package local.rollcall;

import java.io.IOException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/** How an attempt has ended, whichever HTTP library made it. */
enum Outcome {
  SUCCEEDED,
  /** Counts against the instance, and is final: a status such as 500, or a timeout. */
  FAILED,
  /** Like FAILED, but an idempotent request may be repeated. */
  UNAVAILABLE,
  /** A connection was not established. */
  UNREACHABLE,
  /** A probe has timed out. This is an ordinary failure, because the instance may be busy. */
  SLOW_TO_CONNECT,
  CANCELLED,
  /** An error of the application, which says nothing about the instance. */
  UNRELATED;

  private static final int MAX_CAUSES = 16;

  /** The methods in which HttpURLConnection connects again after it has sent a request. */
  private static final Set<String> RECONNECTING = Set.of("parseHTTP", "followRedirect");

  boolean isUnsent() {
    return this == UNREACHABLE || this == SLOW_TO_CONNECT;
  }

  static Outcome of(int status) {
    if (status >= 502 && status <= 504) {
      return UNAVAILABLE;
    }
    return status >= 500 && status != 501 ? FAILED : SUCCEEDED;
  }

  static Outcome of(Throwable error) {
    List<Throwable> causes =
        Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(MAX_CAUSES).toList();
    if (causes.stream().anyMatch(InterruptedException.class::isInstance)) {
      return CANCELLED;
    }
    if (causes.stream().anyMatch(Outcome::isConnectError)) {
      return causes.stream().anyMatch(Outcome::followsRequest) ? UNAVAILABLE : UNREACHABLE;
    }
    // A retry would exceed the time that the application allows.
    if (causes.stream().anyMatch(one -> isNamed(one, "Timeout") || isNamed(one, "Cancellation"))) {
      return FAILED;
    }
    return causes.stream().anyMatch(one -> one instanceof IOException || isNamed(one, "Aborted"))
        ? UNAVAILABLE
        : UNRELATED;
  }

  private static boolean isConnectError(Throwable error) {
    return error instanceof ConnectException
        || error instanceof NoRouteToHostException
        || error instanceof UnknownHostException
        || isNamed(error, "ConnectTimeout")
        || (error instanceof SocketTimeoutException
            && String.valueOf(error.getMessage()).matches("(?i)connect time.*"));
  }

  /** Some libraries repeat even a POST on a broken connection, and throw the second error. */
  private static boolean followsRequest(Throwable error) {
    return Stream.of(error.getSuppressed())
            .anyMatch(one -> one instanceof IOException && !isConnectError(one))
        || Stream.of(error.getStackTrace())
            .anyMatch(frame -> RECONNECTING.contains(frame.getMethodName()));
  }

  /** The exceptions of different libraries have no common type. */
  private static boolean isNamed(Throwable error, String kind) {
    return error.getClass().getSimpleName().endsWith(kind + "Exception");
  }
}
