package local.rollcall.spring;

import jakarta.servlet.http.HttpServletRequest;
import org.springframework.boot.availability.ApplicationAvailabilityBean;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.AvailabilityState;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.http.HttpHeaders;
import org.springframework.util.ClassUtils;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebFilterChain;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/**
 * Shows readiness to the registry's health check before any other client. A deployment must see it
 * only after that check has passed, and the checked endpoint may itself include readiness.
 */
final class ReadinessGate extends ApplicationAvailabilityBean {
  private static final String HOOK = ReadinessGate.class.getName();
  private static final boolean HAS_SERVLETS =
      isPresent("jakarta.servlet.http.HttpServletRequest")
          && isPresent("org.springframework.web.context.request.RequestContextHolder");

  /** Is bound while a thread works on a check in a reactive server. */
  private static final ScopedValue<Boolean> IN_CHECK = ScopedValue.newInstance();

  private volatile boolean isOpen;
  private volatile AvailabilityChangeEvent<?> early;

  /** Takes the event now, because the order of listeners varies and the registration blocks it. */
  void showToChecks(AvailabilityChangeEvent<?> event) {
    // A reactive server calls its health indicators on other threads.
    Schedulers.onScheduleHook(HOOK, work -> IN_CHECK.isBound() ? inCheck(work) : work);
    onApplicationEvent(event);
    early = event;
  }

  void open() {
    isOpen = true;
    Schedulers.resetOnScheduleHook(HOOK);
  }

  /** A second delivery must not undo a change that the application has made meanwhile. */
  @Override
  public void onApplicationEvent(AvailabilityChangeEvent<?> event) {
    if (event != early) {
      super.onApplicationEvent(event);
    }
  }

  @Override
  public <S extends AvailabilityState> AvailabilityChangeEvent<S> getLastChangeEvent(
      Class<S> type) {
    AvailabilityChangeEvent<S> last = super.getLastChangeEvent(type);
    boolean isReady = last != null && last.getState() == ReadinessState.ACCEPTING_TRAFFIC;
    return isReady && !isOpen && !isInCheck() ? null : last;
  }

  private static boolean isInCheck() {
    return IN_CHECK.isBound() || (HAS_SERVLETS && isCheck(Servlets.userAgent()));
  }

  private static boolean isCheck(String userAgent) {
    return userAgent != null && userAgent.startsWith("rollcall/");
  }

  private static Runnable inCheck(Runnable work) {
    return () -> ScopedValue.where(IN_CHECK, true).run(work);
  }

  private static boolean isPresent(String name) {
    return ClassUtils.isPresent(name, ReadinessGate.class.getClassLoader());
  }

  /** A class of its own, because the Servlet API is optional. */
  private static final class Servlets {
    static String userAgent() {
      RequestAttributes attributes = RequestContextHolder.getRequestAttributes();
      return attributes != null
              && attributes.resolveReference(RequestAttributes.REFERENCE_REQUEST)
                  instanceof HttpServletRequest request
          ? request.getHeader(HttpHeaders.USER_AGENT)
          : null;
    }
  }

  /** Marks the checks in a reactive server. */
  static final class CheckFilter implements WebFilter {
    @Override
    public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
      if (!isCheck(exchange.getRequest().getHeaders().getFirst(HttpHeaders.USER_AGENT))) {
        return chain.filter(exchange);
      }
      return Mono.fromDirect(
          subscriber -> inCheck(() -> chain.filter(exchange).subscribe(subscriber)).run());
    }
  }
}
