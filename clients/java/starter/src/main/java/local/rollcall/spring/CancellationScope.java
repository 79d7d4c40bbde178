package local.rollcall.spring;

import java.util.ArrayList;
import java.util.List;
import reactor.core.publisher.Mono;

/** The choices of one reactive request. They end with its subscription. */
final class CancellationScope {
  private final List<Choice> choices = new ArrayList<>();
  private boolean closed;

  static <T> Mono<T> around(Mono<T> request) {
    return Mono.using(
        CancellationScope::new,
        scope -> request.contextWrite(context -> context.put(CancellationScope.class, scope)),
        CancellationScope::close);
  }

  synchronized void add(Choice choice) {
    if (closed) {
      choice.cancel();
    } else {
      choices.add(choice);
    }
  }

  private synchronized void close() {
    closed = true;
    choices.forEach(Choice::cancel);
  }
}
